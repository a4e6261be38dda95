package main

import (
	"archive/zip"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/BurntSushi/toml"
)

// The build backend produces the same wheel as a release, from every kind of source.
func TestPipBuildsTheReleasesWheel(t *testing.T) {
	root, python := packageRepository(t), pythonWithBackend(t)
	compare := func(source, version string) {
		t.Helper()
		released, built := t.TempDir(), t.TempDir()
		id, err := readReleaseVersion(root, version)
		if err != nil {
			t.Fatal(err)
		}
		if err := writeWheel(root, released, id); err != nil {
			t.Fatal(err)
		}
		succeed(t, root, "python3", "-m", "pip", "--python", python, "wheel", "--no-index",
			"--no-cache-dir", "--no-build-isolation", "-w", built, source)
		got, want := wheelIn(t, built), wheelIn(t, released)
		if !maps.Equal(got, want) {
			t.Errorf("%s: %q differ from the release's %q", source,
				slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)))
		}
	}
	succeed(t, root, "git", "tag", "v1.2.3-beta.2")
	compare(".", "")
	commit(t, root)
	succeed(t, root, "git", "tag", "v1.2.3-rc1")
	compare("choir @ git+file://localhost"+root+"@v1.2.3-rc1", "")
	commit(t, root)
	succeed(t, root, "git", "tag", "v1.2.3")
	writeText(t, filepath.Join(root, "python/choir/untracked.key"), "secret")
	sdist := t.TempDir()
	succeed(t, root, python, "-m", "hatchling", "build", "-t", "sdist", "-d", sdist)
	compare(filepath.Join(sdist, "choir-1.2.3.tar.gz"), "v1.2.3")
}

// A directory simulates PyPI, where another project has the same name and a higher version. The
// requirements lines from the docs install our package, and an upgrade keeps it.
func TestPipKeepsOurPackage(t *testing.T) {
	root, pypi, earlier, release := packageRepository(t), t.TempDir(), t.TempDir(), t.TempDir()
	plainWheel(t, pypi, "2099.1")
	id := releaseVersion{version: "v0.1.0", time: time.Unix(2e9, 0)}
	if err := writeWheel(root, release, id); err != nil {
		t.Fatal(err)
	}
	dir, python := t.TempDir(), pythonWithBackend(t)
	archive := filepath.Join(dir, "source.tar.gz")
	succeed(t, root, "git", "archive", "--prefix", "source/", "-o", archive, "HEAD")
	succeed(t, root, "git", "tag", "v1.2.3-odd") // not a version in PEP 440
	install := []string{"-m", "pip", "--python", python, "install", "--no-index", "--no-compile",
		"--no-build-isolation", "--find-links", pypi}
	succeed(t, dir, "python3", append(install, plainWheel(t, earlier, "0.0.1"))...)
	for _, line := range []string{
		filepath.Join(release, "choir-0.1.0-py3-none-any.whl"), root, archive,
		"choir @ git+file://localhost" + root, "--editable " + root,
	} {
		writeText(t, filepath.Join(dir, "requirements.txt"), line+"\n")
		succeed(t, dir, "python3", append(install, "--upgrade", "-r", "requirements.txt")...)
		succeed(t, dir, python, "-c", "from choir import serve")
	}
}

// pythonWithBackend returns the Python of a new environment with the build backend from PyPI.
// pip would otherwise install the backend again for every build.
func pythonWithBackend(t *testing.T) string {
	t.Helper()
	var tables struct {
		Build struct{ Requires []string } `toml:"build-system"`
	}
	if _, err := toml.DecodeFile("../../pyproject.toml", &tables); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	python := filepath.Join(dir, "bin", "python")
	succeed(t, dir, "python3", "-m", "venv", "--without-pip", ".")
	// Hatchling requires the editables package only for an editable build.
	install := []string{"-m", "pip", "--python", python, "install", "editables"}
	succeed(t, dir, "python3", append(install, tables.Build.Requires...)...)
	return python
}

// packageRepository returns a new repository with the files that the wheel is made of.
func packageRepository(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	files, err := trackedFiles("../..", "python", "pyproject.toml", "LICENSE", ".gitignore")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		writeText(t, filepath.Join(root, f.path), string(f.body))
	}
	succeed(t, root, "git", "init")
	succeed(t, root, "git", "add", ".")
	commit(t, root)
	return root
}

func writeText(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func commit(t *testing.T, root string) {
	t.Helper()
	succeed(t, root, "git", "-c", "user.name=test", "-c", "user.email=test@example.com",
		"commit", "--allow-empty", "--no-gpg-sign", "-m", "Change")
}

func succeed(t *testing.T, dir, program string, args ...string) {
	t.Helper()
	c := exec.Command(program, args...)
	c.Dir = dir
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
}

// wheelIn returns the files of a directory's only wheel, keyed by the wheel's name and their paths.
// It omits the contents of WHEEL, which names the builder, and of RECORD, which contains WHEEL's
// digest.
func wheelIn(t *testing.T, dir string) map[string]string {
	t.Helper()
	wheels, _ := filepath.Glob(filepath.Join(dir, "*.whl"))
	if len(wheels) != 1 {
		t.Fatalf("the wheels are %q", wheels)
	}
	z, err := zip.OpenReader(wheels[0])
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	files := map[string]string{}
	for _, f := range z.File {
		body, err := fs.ReadFile(z, f.Name)
		if err != nil {
			t.Fatal(err)
		}
		if name := filepath.Base(f.Name); name == "WHEEL" || name == "RECORD" {
			body = nil
		}
		files[filepath.Base(wheels[0])+"/"+f.Name] = string(body)
	}
	return files
}

// plainWheel writes an empty package called choir.
func plainWheel(t *testing.T, dir, version string) string {
	t.Helper()
	info := "choir-" + version + ".dist-info/"
	files := []file{
		{"choir/__init__.py", nil},
		{info + "WHEEL", []byte(wheelFormat)},
		{info + "METADATA", []byte("Metadata-Version: 2.1\nName: choir\nVersion: " + version + "\n")},
	}
	files = append(files, wheelRecord(info+"RECORD", files))
	path := filepath.Join(dir, "choir-"+version+"-py3-none-any.whl")
	err := create(path, func(w io.Writer) error { return writeZip(w, files, time.Unix(2e9, 0)) })
	if err != nil {
		t.Fatal(err)
	}
	return path
}
