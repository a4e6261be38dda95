package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
)

// releaseVersion is the version and the time of a release. The time is that of its commit, so that
// a later build gives the same files.
type releaseVersion struct {
	version string // as in choir version: v1.2.3, or v0.0.0-TIME-COMMIT
	commit  string
	time    time.Time
}

// name is the version in file names.
func (id releaseVersion) name() string { return strings.TrimPrefix(id.version, "v") }

// readReleaseVersion asks git. The environment variable SOURCE_DATE_EPOCH replaces the commit's
// time.
func readReleaseVersion(root, version string) (releaseVersion, error) {
	id := releaseVersion{version: version}
	gitLog, err := git(root, "log", "-1", "--format=%H %ct")
	if err != nil {
		return id, err
	}
	commit, committed, _ := strings.Cut(gitLog, " ")
	seconds, err := strconv.ParseInt(cmp.Or(os.Getenv("SOURCE_DATE_EPOCH"), committed), 10, 64)
	if err != nil {
		return id, fmt.Errorf("SOURCE_DATE_EPOCH: %w", err)
	}
	id.commit, id.time = commit, time.Unix(seconds, 0).UTC()
	if version == "" {
		id.version, err = versionOf(root, id)
		return id, err
	}
	if !strings.HasPrefix(version, "v") {
		id.version = "v" + version
	}
	if !semver.IsValid(id.version) ||
		semver.Canonical(id.version) != strings.TrimSuffix(id.version, semver.Build(id.version)) {
		return id, fmt.Errorf("version %q: want one such as v1.2.3 or v1.2.3-rc1", version)
	}
	return id, nil
}

// versionOf is the version that Go gives to the commit: its tag, or a version of time and hash that
// sorts after the last tag. Uncommitted changes add +dirty.
func versionOf(root string, id releaseVersion) (string, error) {
	changes, err := git(root, "status", "--porcelain")
	if err != nil {
		return "", err
	}
	tag, err := git(root, "describe", "--tags", "--match", "v[0-9]*", "--abbrev=0")
	if err != nil || !semver.IsValid(tag) {
		tag = ""
	}
	version := tag
	if exact, err := git(root, "describe", "--tags", "--match", "v[0-9]*",
		"--exact-match"); err != nil || exact != tag {
		version = module.PseudoVersion("", tag, id.time, id.commit[:12])
	}
	if changes != "" {
		version += "+dirty"
	}
	return version, nil
}

func git(root string, args ...string) (string, error) {
	out, err := exec.Command("git", append([]string{"-C", root}, args...)...).Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		err = errors.New(strings.TrimSpace(string(exit.Stderr)))
	}
	if err != nil {
		return "", fmt.Errorf("git %s: %w", args[0], err)
	}
	return strings.TrimSpace(string(out)), nil
}
