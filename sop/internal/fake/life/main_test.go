package life_test

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
)

func TestMain(m *testing.M) { fake.Main(m) }
