package version

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestParse(t *testing.T) {
	for _, c := range []struct {
		text, want string
		release    bool
	}{
		{"3.6.16", "3.6.16", true},
		{"3.6", "3.6.0", false},
		{"1", "1.0.0", false},
		{"v2.8.0", "2.8.0", false},
		{"3.7.0-rc.1", "3.7.0", false},
		{"4.1.0rc1", "4.1.0", false},
		{"3.06.1", "3.6.1", false},
		{"3.6.1\n", "3.6.1", false},
		{"", "", false},
		{"not_decided", "", false},
		{"1abc23", "", false},
		{"-3.6.1", "", false},
		{"99999999999999999999.1.1", "", false},
	} {
		v, ok := Parse(c.text)
		if assert.Equal(t, c.want != "", ok, c.text) && ok {
			assert.Equal(t, c.want, v.String(), c.text)
		}
		_, ok = ParseRelease(c.text)
		assert.Equal(t, c.release, ok, c.text)
	}
}

func TestBeforeComparesNumbers(t *testing.T) {
	v := Version{3, 5, 9}
	assert.True(t, v.Before(3, 5, 10))
	assert.True(t, v.Before(3, 10, 0))
	assert.True(t, v.Before(4, 0, 0))
	assert.False(t, v.Before(3, 5, 9))
	assert.False(t, v.Before(3, 4, 30))
}
