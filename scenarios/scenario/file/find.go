package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// IsYAML reports whether a path has the extension of a YAML file.
func IsYAML(path string) bool { return filepath.Ext(path) == ".yml" || filepath.Ext(path) == ".yaml" }

// ReadAll reads files, and the files below directories. The error lists the
// errors of all files.
func ReadAll(ctx context.Context, paths []string, inventories *scenario.Inventories) (all []scenario.Scenario, ignored []string, err error) {
	var errs []error
	seen := map[string]bool{}
	for _, path := range paths {
		files, err := yamlFiles(path)
		found := false
		for _, file := range files {
			some, err := readFile(ctx, file, inventories)
			if errors.Is(err, errNotScenario) {
				ignored = append(ignored, file)
				continue
			}
			if found = true; !seen[file] {
				seen[file] = true
				all = append(all, some...)
				errs = append(errs, err)
			}
		}
		if err == nil && !found {
			err = fmt.Errorf("%s has no scenario: a scenario is a .yml or .yaml file of at most %d MiB with the key run or script. scenario:init writes some", path, maxScenarioBytes>>20)
		}
		errs = append(errs, err)
	}
	ignored = slices.DeleteFunc(ignored, func(file string) bool { return inventories.Loaded[file] != nil })
	return all, ignored, errors.Join(errs...)
}

// yamlFiles returns a file, or the YAML files below a directory, without hidden ones and
// without Ansible's variables.
func yamlFiles(path string) (files []string, err error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s does not exist%s", path, nearestFile(path))
	} else if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return []string{filepath.Clean(path)}, nil
	}
	err = fs.WalkDir(os.DirFS(path), ".", func(name string, e fs.DirEntry, err error) error {
		switch skip := name != "." && err == nil && (e.Name()[0] == '.' || e.Name() == "group_vars" || e.Name() == "host_vars"); {
		case err != nil:
			return fmt.Errorf("%s: %w", path, err)
		case skip && e.IsDir():
			return fs.SkipDir
		case !skip && !e.IsDir() && IsYAML(name):
			files = append(files, filepath.Join(path, name))
		}
		return nil
	})
	return files, err
}

// nearestFile suggests a file for a path that does not exist.
func nearestFile(path string) string {
	dir, base := filepath.Split(filepath.Clean(path))
	entries, _ := os.ReadDir(cmp.Or(dir, ".")) // no entries, no suggestion
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if near, ok := textfmt.Nearest(base, names); ok {
		return "; did you mean " + dir + near + "?"
	}
	return ""
}
