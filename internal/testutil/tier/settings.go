package tier

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
)

// SettingPrefix is the prefix of the environment variables that Setting reads.
const SettingPrefix = "CHOIR_TEST_"

// Setting returns the value of the environment variable CHOIR_TEST_<name>. Settings must never
// determine whether a test runs.
func Setting(name string) string { return os.Getenv(SettingPrefix + name) }

// Size returns the main size parameter of a test or benchmark, such as its number of seeds or rows.
// It returns CHOIR_TEST_SIZE if that is set, and the given default otherwise.
func Size(usual int) int {
	text := Setting("SIZE")
	if text == "" {
		return usual
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		panic(fmt.Sprintf("%sSIZE is %q; expected a positive integer", SettingPrefix, text))
	}
	return n
}

// Rewrite reports whether CHOIR_TEST_REWRITE=1 is set, which makes tests regenerate their generated
// files.
func Rewrite() bool { return Setting("REWRITE") == "1" }

// Input returns the path of a file or directory that the test needs, from the named setting. It
// fails the test unless the setting is an absolute path.
func Input(t testing.TB, name string) string {
	t.Helper()
	path := Setting(name)
	if !filepath.IsAbs(path) {
		t.Fatalf("%s%s is %q; expected an absolute path, which .ci/run sets in the stage that runs "+
			"this test",
			SettingPrefix, name, path)
	}
	return path
}

// DataDir returns the directory that holds the public data sets. It skips the test if CHOIR_DATA is
// not set.
func DataDir(t testing.TB) string {
	t.Helper()
	dir := os.Getenv("CHOIR_DATA")
	if dir == "" {
		Unsupported(t, "CHOIR_DATA is not set to a directory of data sets")
	}
	if _, err := os.Stat(dir); err != nil {
		t.Fatalf("CHOIR_DATA: %v", err)
	}
	return dir
}
