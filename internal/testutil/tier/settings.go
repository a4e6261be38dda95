package tier

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
)

// SettingPrefix starts the names of the variables that Setting reads.
const SettingPrefix = "CHOIR_TEST_"

// Setting returns the variable CHOIR_TEST_name. Settings never decide whether a test runs.
func Setting(name string) string { return os.Getenv(SettingPrefix + name) }

// Size returns the main size of a test or benchmark, such as its number of seeds or rows: usual,
// or CHOIR_TEST_SIZE if that is set.
func Size(usual int) int {
	text := Setting("SIZE")
	if text == "" {
		return usual
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		panic(fmt.Sprintf("%sSIZE is %q, want a positive integer", SettingPrefix, text))
	}
	return n
}

// Rewrite reports whether CHOIR_TEST_REWRITE=1 asks tests to write their generated files.
func Rewrite() bool { return Setting("REWRITE") == "1" }

// Input returns the setting that names a file or directory which the test needs.
func Input(t testing.TB, name string) string {
	t.Helper()
	path := Setting(name)
	if !filepath.IsAbs(path) {
		t.Fatalf("%s%s is %q, want an absolute path; the test's stage of .ci/run provides it",
			SettingPrefix, name, path)
	}
	return path
}

// DataDir returns the directory with the public data sets, or skips the test.
func DataDir(t testing.TB) string {
	t.Helper()
	dir := os.Getenv("CHOIR_DATA")
	if dir == "" {
		Unsupported(t, "CHOIR_DATA names no directory with data sets")
	}
	if _, err := os.Stat(dir); err != nil {
		t.Fatalf("CHOIR_DATA: %v", err)
	}
	return dir
}
