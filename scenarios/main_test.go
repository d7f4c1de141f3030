package scenarios_test

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios"
)

func TestMain(m *testing.M) {
	embedded.Main(os.Args)
	play(os.Args)
	flag.Parse()
	for name, value := range container.Environment() {
		os.Setenv(name, value)
	}
	if err := manyLabs(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	status := m.Run()
	if err := scenarios.RemoveExecutable(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		status = 1
	}
	os.Exit(status)
}

// manyLabs lets more tests run in parallel than there are CPUs, unless -parallel is given,
// because the tests mostly wait for etcd. Go starts with the last parallel test, so the
// slowest tests are in the files whose names sort last.
func manyLabs() error {
	said := false
	flag.Visit(func(f *flag.Flag) { said = said || f.Name == "test.parallel" })
	if said {
		return nil
	}
	return flag.Set("test.parallel", "6")
}
