package shopsfile

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"

	"choir.example/internal/usererr"
)

// checkDuplicates returns an error if two paths lead to the same file, or to the same bytes. Two
// shops with the same rows would each be tested on what the other has trained on.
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
					"each file is a shop, so name it once")
			case sameSize(info, other) && sums.equal(files[i], file):
				return usererr.Usage(fmt.Sprintf("%s is a copy of %s", file, files[i]),
					"each file is a shop, so leave out one of them")
			}
		}
		seen = append(seen, info)
	}
	return nil
}

func sameSize(a, b fs.FileInfo) bool {
	return a.Mode().IsRegular() && b.Mode().IsRegular() && a.Size() > 0 && a.Size() == b.Size()
}

// digestCache are those of files, by path.
type digestCache map[string]string

func (d digestCache) equal(a, b string) bool { return d.of(a) != "" && d.of(a) == d.of(b) }

// of is empty for a file that cannot be read. Whoever reads its rows reports why.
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
