package main

import (
	"os"
	"testing"
)

func TestChoosePlatforms(t *testing.T) {
	for list, want := range map[string]int{"": 5, "linux_armv7": 1, "linux_amd64,darwin_arm64": 2,
		"linux_amd64,linux_amd64": 1, "linux": 0, "linux_amd64,": 0} {
		if got, err := choosePlatforms(list); len(got) != want || (err != nil) != (want == 0) {
			t.Errorf("%q: %v, %v", list, got, err)
		}
	}
}

func TestNoImageWithoutLinux(t *testing.T) {
	out := t.TempDir()
	err := writeImage(out, t.TempDir(), releaseVersion{}, []binary{{os: "darwin", arch: "arm64"}}, nil)
	if files, _ := os.ReadDir(out); err != nil || len(files) > 0 {
		t.Errorf("%v, %v", files, err)
	}
}
