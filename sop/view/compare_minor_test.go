package view_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdrill/etcdrill/sop/view"
)

func TestCompareMinor(t *testing.T) {
	assert.Positive(t, view.CompareMinor("3.10.0", "3.6.5"), "as texts, these have the other order")
	assert.Negative(t, view.CompareMinor("3.5.21", "3.6.0"))
	assert.Zero(t, view.CompareMinor("3.6", "3.6.14"))
	assert.Negative(t, view.CompareMinor("", "3.4.0"))
}
