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

// releaseVersion holds the version, commit and timestamp of a release. The timestamp is the commit
// time, so that builds are reproducible.
type releaseVersion struct {
	version string // as printed by choir version: v1.2.3 or v0.0.0-TIME-COMMIT
	commit  string
	time    time.Time
}

// name returns the version as used in file names, without the leading v.
func (id releaseVersion) name() string { return strings.TrimPrefix(id.version, "v") }

// readReleaseVersion reads the commit and its time from git, and also derives the version if none
// is given. The environment variable SOURCE_DATE_EPOCH overrides the commit time.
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
		return id, fmt.Errorf("invalid version %q; expected a version such as v1.2.3 or v1.2.3-rc1",
			version)
	}
	return id, nil
}

// versionOf returns the version that Go would assign to the commit: its tag, or a pseudo-version
// that sorts after the latest tag. It appends +dirty if there are uncommitted changes.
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
