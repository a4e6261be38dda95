package shopsfile

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"

	"choir.example/internal/usererr"
)

// checkDuplicates returns an error if two paths refer to the same file, or to files with identical
// contents. If two shops had the same data, a model could be tested on the rows that it was trained
// on.
func checkDuplicates(files []string) error {
	var seen []fs.FileInfo
	sums := digestCache{}
	for _, file := range files {
		info, err := os.Stat(file)
		if err != nil {
			return usererr.FileError("data", err)
		}
		for i, other := range seen {
			switch {
			case os.SameFile(info, other):
				return usererr.Usage(fmt.Sprintf("%s and %s are the same file", files[i], file),
					"each file is one shop, so pass it only once")
			case sameSize(info, other) && sums.equal(files[i], file):
				return usererr.Usage(fmt.Sprintf("%s is a copy of %s", file, files[i]),
					"each file is one shop, so omit one of the two")
			}
		}
		seen = append(seen, info)
	}
	return nil
}

func sameSize(a, b fs.FileInfo) bool {
	return a.Mode().IsRegular() && b.Mode().IsRegular() && a.Size() > 0 && a.Size() == b.Size()
}

// digestCache caches the SHA-256 digests of files by path.
type digestCache map[string]string

func (d digestCache) equal(a, b string) bool { return d.of(a) != "" && d.of(a) == d.of(b) }

// of returns a file's digest, or "" if the file cannot be read. The error is reported later, when
// the rows are read.
func (d digestCache) of(path string) string {
	if sum, known := d[path]; known {
		return sum
	}
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	hash := sha256.New()
	if _, err := io.Copy(hash, file); err == nil {
		d[path] = string(hash.Sum(nil))
	}
	return d[path]
}
