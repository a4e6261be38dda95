package main

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"golang.org/x/mod/semver"
)

// writeWheel writes python/choir as choir-VERSION-py3-none-any.whl. python/backend.py makes the
// same files for pip. The wheel requires no other: choir uses what a script has imported.
func writeWheel(root, out string, id identity) error {
	files, err := checkedIn(root, "python/choir")
	if err != nil {
		return err
	}
	for i := range files {
		files[i].path = strings.TrimPrefix(files[i].path, "python/")
	}
	version := pythonVersion(id)
	info := "choir-" + version + ".dist-info/"
	for _, about := range []struct{ source, name string }{
		{"LICENSE", "licenses/LICENSE"}, {"python/WHEEL", "WHEEL"}, {"python/METADATA", "METADATA"},
	} {
		body, err := os.ReadFile(filepath.Join(root, about.source))
		if err != nil {
			return err
		}
		if about.name == "METADATA" {
			body = bytes.ReplaceAll(body, []byte("VERSION"), []byte(version))
		}
		files = append(files, file{info + about.name, body})
	}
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
