package main

import (
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// file is a file in a release, with its path inside the archive.
type file struct {
	path string
	body []byte
}

// sharedFiles returns the files that are the same on all platforms.
func sharedFiles(root, work string, id releaseVersion, binaries []binary) ([]file, error) {
	files, err := trackedFiles(root, "LICENSE", "README.md", "README.zh-CN.md", "CHANGELOG.md",
		"docs", "deploy", "examples", "proto/wire.md", "proto/trainer.md",
		":(glob)**/DESIGN.md") // Include the DESIGN.md files, because the documentation links to them.
	if err != nil {
		return nil, err
	}
	licences, err := licences(root, binaries)
	if err != nil {
		return nil, err
	}
	printed, err := generatedFiles(root, work, id, binaries)
	return append(append(files, file{"THIRD_PARTY_LICENSES", licences}), printed...), err
}

// trackedFiles reads the git-tracked files under the given paths. It skips untracked files, which
// may include the keys of a federation that someone ran in the checkout.
func trackedFiles(root string, names ...string) (files []file, err error) {
	listed, err := git(root, append([]string{"ls-files", "--"}, names...)...)
	if err != nil {
		return nil, err
	}
	for path := range strings.FieldsSeq(listed) {
		body, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			return nil, err
		}
		files = append(files, file{path, body})
	}
	return files, nil
}

// generatedFiles returns the shell completions and the man page. It generates them by running choir
// on this machine.
func generatedFiles(
	root, work string, id releaseVersion, binaries []binary,
) (files []file, err error) {
	choir := ""
	for _, b := range binaries {
		if b.os == runtime.GOOS && b.arch == runtime.GOARCH {
			choir = b.path
		}
	}
	if choir == "" { // none of the release's binaries can run on this machine, so build one
		choir = filepath.Join(work, "choir")
		if err := compile(root, choir, id); err != nil {
			return nil, err
		}
	}
	for _, f := range []struct{ path, command string }{
		{"completions/choir.bash", "completion bash"},
		{"completions/_choir", "completion zsh"},
		{"completions/choir.fish", "completion fish"},
		{"man/choir.1", "manual"},
	} {
		body, err := exec.Command(choir, strings.Fields(f.command)...).Output()
		if err != nil {
			return nil, err
		}
		files = append(files, file{f.path, body})
	}
	return files, nil
}

// mode returns the file's permissions. Scripts are executable.
func (f file) mode() fs.FileMode {
	if bytes.HasPrefix(f.body, []byte("#!")) {
		return 0o755
	}
	return 0o644
}

// prepareOutputDir creates a directory if necessary, and removes any files of an earlier release
// from it.
func prepareOutputDir(dir string) error {
	old, err := releaseFiles(dir)
	if err != nil {
		return err
	}
	for _, path := range old {
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return os.MkdirAll(dir, 0o755)
}
