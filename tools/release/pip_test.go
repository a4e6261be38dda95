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
)

// pip makes the wheel of a release, from a clone, a git URL and a source distribution.
func TestPipBuildsTheReleasesWheel(t *testing.T) {
	needPip(t)
	root := packageRepository(t)
	compare := func(what string, build ...string) {
		t.Helper()
		released, built := t.TempDir(), t.TempDir()
		id, err := identify(root, "")
		if err != nil {
			t.Fatal(err)
		}
		if err := writeWheel(root, released, id); err != nil {
			t.Fatal(err)
		}
		succeed(t, root, "python3", append(build, built)...)
		got, want := wheelIn(t, built), wheelIn(t, released)
		if !maps.Equal(got, want) {
			t.Errorf("%s: %q differ from the release's %q", what,
				slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)))
		}
	}
	pip := func(source string) []string {
		return []string{"-m", "pip", "wheel", "--no-index", "--no-cache-dir", source, "-w"}
	}
	compare("a clone", pip(".")...)
	const call = "import sys; sys.path.insert(0, 'python'); import backend; backend."
	backend := []string{"-c", call + "build_wheel(sys.argv[1])"}
	for _, tag := range []string{"v1.2.3-odd", "v1.2.3-beta.2", "v1.2.3-rc1", "v1.2.3"} {
		succeed(t, root, "git", "tag", tag)
		compare(tag, backend...)
		commit(t, root)
		compare("after "+tag, backend...)
	}
	succeed(t, root, "git", "tag", "v1.3.0")
	compare("a git URL", pip("choir @ git+file://localhost"+root+"@v1.3.0")...)
	source := t.TempDir()
	succeed(t, root, "python3", "-c", call+"build_sdist(sys.argv[1])", source)
	compare("a source distribution", pip(filepath.Join(source, "choir-1.3.0.tar.gz"))...)
	writeText(t, filepath.Join(root, "python/choir/py.typed"), "\n")
	compare("a changed clone", backend...)
}

// A folder plays PyPI, where another project has the same name and a higher version. The lines
// that the docs give for a requirements file install ours, and an upgrade keeps it.
func TestPipKeepsOurPackage(t *testing.T) {
	needPip(t)
	root, pypi, earlier, release := packageRepository(t), t.TempDir(), t.TempDir(), t.TempDir()
	plainWheel(t, pypi, "2099.1")
	id := identity{version: "v0.1.0", time: time.Unix(2e9, 0)}
	if err := writeWheel(root, release, id); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	succeed(t, dir, "python3", "-m", "venv", "--without-pip", ".")
	python := filepath.Join(dir, "bin", "python")
	install := []string{"-m", "pip", "--python", python, "install", "--no-index", "--no-compile",
		"--find-links", pypi}
	succeed(t, dir, "python3", append(install, plainWheel(t, earlier, "0.0.1"))...)
	for _, line := range []string{
		filepath.Join(release, "choir-0.1.0-py3-none-any.whl"), root,
		"choir @ git+file://localhost" + root, "--editable " + root,
	} {
		writeText(t, filepath.Join(dir, "requirements.txt"), line+"\n")
		succeed(t, dir, "python3", append(install, "--upgrade", "-r", "requirements.txt")...)
		succeed(t, dir, python, "-c", "from choir import serve")
	}
}

func needPip(t *testing.T) {
	t.Helper()
	err := exec.Command("python3", "-m", "pip", "--version").Run()
	if err != nil && os.Getenv("CHOIR_PYTHON_REQUIRED") != "" {
		t.Fatalf("python3 has no pip: %v", err)
	}
	if err != nil {
		t.Skip("there is no python3 with pip here")
	}
}

// packageRepository returns a new repository with the files that the wheel is made of.
func packageRepository(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	files, err := checkedIn("../..", "python", "pyproject.toml", "LICENSE", ".gitignore")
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

// wheelIn returns the files of a folder's only wheel, by the wheel's name and their paths.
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
		{info + "WHEEL", []byte("Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")},
		{info + "METADATA", []byte("Metadata-Version: 2.1\nName: choir\nVersion: " + version + "\n")},
	}
	files = append(files, record(info+"RECORD", files))
	path := filepath.Join(dir, "choir-"+version+"-py3-none-any.whl")
	err := create(path, func(w io.Writer) error { return writeZip(w, files, time.Unix(2e9, 0)) })
	if err != nil {
		t.Fatal(err)
	}
	return path
}
