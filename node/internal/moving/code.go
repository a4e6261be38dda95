package moving

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"choir.example/internal/platform/osfile"
	"choir.example/privacy/seal"
)

// codeDir holds the saved copies of the trainers' code, without which older releases cannot be
// served. They are neither encrypted nor mirrored, and a node checks each one before it runs it.
const codeDir = "trainer-code"

// codePath matches the path of a saved copy, or of the record of which copy serves a release. Its
// directories say which trainer may run it.
var codePath = regexp.MustCompile(
	`^` + codeDir + `/(model-[0-9a-f]+/)?(socket/)?(release-)?[0-9a-f]{64}\.json$`)

// readCode adds the saved copies in a node's directory to f.
func (f Files) readCode(dir string) error {
	tree := os.DirFS(dir)
	return fs.WalkDir(tree, codeDir, func(name string, _ fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && codePath.MatchString(name) {
			f.Contents[name], err = fs.ReadFile(tree, name)
		}
		return err
	})
}

// writeCode stores the saved copies in a node's directory, and returns their number.
func (f Files) writeCode(dir string) (written int, _ error) {
	for name, body := range f.Contents {
		if !codePath.MatchString(name) {
			continue
		}
		path := filepath.Join(dir, filepath.FromSlash(name))
		if err := osfile.MkdirAll(filepath.Dir(path)); err != nil {
			return written, err
		}
		if err := seal.WriteFile(path, body); err != nil {
			return written, err
		}
		written++
	}
	return written, nil
}
