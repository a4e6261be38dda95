package main

import (
	"archive/zip"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"golang.org/x/mod/semver"
)

// wheelMetadata requires no other package: choir uses those that a script has imported.
const wheelMetadata = `Metadata-Version: 2.4
Name: choir
Version: %s
Summary: Lets a node of choir, a federated learning system, train your model
License-Expression: Apache-2.0
License-File: LICENSE
Classifier: Typing :: Typed
Requires-Python: >=3.9
`

const wheelFormat = `Wheel-Version: 1.0
Generator: choir-release
Root-Is-Purelib: true
Tag: py3-none-any
`

// writeWheel writes python/choir as choir-VERSION-py3-none-any.whl. Its __init__.py is a link to
// examples/trainer/choir.py, and becomes a file.
func writeWheel(root, out string, id identity) error {
	files, err := checkedIn(root, "python/choir", "LICENSE")
	if err != nil {
		return err
	}
	version := pythonVersion(id)
	info := "choir-" + version + ".dist-info/"
	var modules, about []file
	for _, f := range files {
		if path, ok := strings.CutPrefix(f.path, "python/"); ok {
			modules = append(modules, file{path, f.body})
		} else {
			about = append(about, file{info + "licenses/" + f.path, f.body})
		}
	}
	files = append(append(modules, about...), file{info + "WHEEL", []byte(wheelFormat)},
		file{info + "METADATA", fmt.Appendf(nil, wheelMetadata, version)})
	files = append(files, record(info+"RECORD", files))
	return create(filepath.Join(out, "choir-"+version+"-py3-none-any.whl"),
		func(w io.Writer) error { return writeZip(w, files, id.time) })
}

// record lists the files of a wheel with their digests and sizes, and itself without.
func record(path string, files []file) file {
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

// pythonVersion is a version as PEP 440 spells it. A pre-release other than an alpha, a beta or a
// candidate becomes a development release, named by its time.
func pythonVersion(id identity) string {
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
