package main

import (
	"archive/zip"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/BurntSushi/toml"
	"golang.org/x/mod/semver"
)

// wheelFormat is the content of the WHEEL file for a pure-Python package.
const wheelFormat = `Wheel-Version: 1.0
Generator: choir-release
Root-Is-Purelib: true
Tag: py3-none-any
`

// writeWheel writes python/choir as choir-VERSION-py3-none-any.whl, with the same files and
// metadata that pip would build. It does not call the build backend, so a release needs no network
// and its bytes do not depend on the machine's Python or zlib.
func writeWheel(root, out string, id releaseVersion) error {
	p, err := readProject(root)
	if err != nil {
		return err
	}
	files, err := trackedFiles(root, "python/choir")
	if err != nil {
		return err
	}
	for i := range files {
		files[i].path = strings.TrimPrefix(files[i].path, "python/")
	}
	version := pythonVersion(id)
	name := p.Name + "-" + version
	info := name + ".dist-info/"
	for _, path := range p.LicenseFiles {
		body, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			return err
		}
		files = append(files, file{info + "licenses/" + path, body})
	}
	files = append(files, file{info + "WHEEL", []byte(wheelFormat)},
		file{info + "METADATA", p.metadata(version)})
	files = append(files, wheelRecord(info+"RECORD", files))
	return create(filepath.Join(out, name+"-py3-none-any.whl"),
		func(w io.Writer) error { return writeZip(w, files, id.time) })
}

// project is the [project] table of pyproject.toml. It has no dependencies field: apart from its
// extras, the Python package uses only libraries that the user's script has already imported.
type project struct {
	Name           string
	Description    string
	License        string
	LicenseFiles   []string `toml:"license-files"`
	Classifiers    []string
	RequiresPython string `toml:"requires-python"`
	Dynamic        []string

	// Extras holds each extra's requirements. They must be sorted and have no markers, because
	// metadata does not normalise them as the build backend does.
	Extras map[string][]string `toml:"optional-dependencies"`
}

// readProject reads the [project] table of pyproject.toml. It rejects unknown keys, which would
// otherwise be silently missing from the wheel.
func readProject(root string) (project, error) {
	var tables struct{ Project project }
	keys, err := toml.DecodeFile(filepath.Join(root, "pyproject.toml"), &tables)
	if err != nil {
		return project{}, fmt.Errorf("read pyproject.toml: %w", err)
	}
	for _, key := range keys.Undecoded() {
		if key[0] == "project" {
			return project{}, fmt.Errorf("pyproject.toml: tools/release does not support %s", key)
		}
	}
	return tables.Project, nil
}

// metadata returns the METADATA file of a wheel.
func (p project) metadata(version string) []byte {
	var text []byte
	field := func(name string, values ...string) {
		for _, value := range values {
			text = fmt.Appendf(text, "%s: %s\n", name, value)
		}
	}
	field("Metadata-Version", "2.4")
	field("Name", p.Name)
	field("Version", version)
	field("Summary", p.Description)
	field("License-Expression", p.License)
	field("License-File", p.LicenseFiles...)
	field("Classifier", p.Classifiers...)
	field("Requires-Python", p.RequiresPython)
	for _, extra := range slices.Sorted(maps.Keys(p.Extras)) {
		field("Provides-Extra", extra)
		for _, requirement := range p.Extras[extra] {
			field("Requires-Dist", fmt.Sprintf("%s; extra == '%s'", requirement, extra))
		}
	}
	return text
}

// wheelRecord returns the RECORD file, which lists each file of a wheel with its digest and size.
// RECORD lists itself without a digest or size.
func wheelRecord(path string, files []file) file {
	var list []byte
	for _, f := range files {
		sum := sha256.Sum256(f.body)
		list = fmt.Appendf(list, "%s,sha256=%s,%d\n", f.path,
			base64.RawURLEncoding.EncodeToString(sum[:]), len(f.body))
	}
	return file{path, fmt.Appendf(list, "%s,,\n", path)}
}

func writeZip(w io.Writer, files []file, modified time.Time) error {
	z := zip.NewWriter(w)
	for _, f := range files {
		h := &zip.FileHeader{Name: f.path, Method: zip.Deflate, Modified: modified}
		h.SetMode(0o644)
		entry, err := z.CreateHeader(h)
		if err != nil {
			return err
		}
		if _, err := entry.Write(f.body); err != nil {
			return err
		}
	}
	return z.Close()
}

// pythonVersion converts the version to PEP 440 format. A pre-release other than an alpha, beta or
// release candidate becomes a development release numbered by its timestamp.
func pythonVersion(id releaseVersion) string {
	pre, local := semver.Prerelease(id.version), semver.Build(id.version)
	version := strings.TrimSuffix(id.name(), pre+local)
	if m := regexp.MustCompile(`^-(?:(a)lpha|(b)eta|(rc))\.?(\d+)$`).FindStringSubmatch(pre); m != nil {
		version += strings.Join(m[1:], "")
	} else if pre != "" {
		version += ".dev" + id.time.Format("20060102150405")
	}
	if words := regexp.MustCompile(`[a-z0-9]+`).FindAllString(strings.ToLower(local), -1); words != nil {
		version += "+" + strings.Join(words, ".")
	}
	return version
}
