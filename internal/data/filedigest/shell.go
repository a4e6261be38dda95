package filedigest

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	shellComment = regexp.MustCompile(`(?m)(^|\s)#.*`)
	// shellExpansion matches a variable or command substitution. Matches are replaced by ".", so
	// "$(dirname "$0")/train.py" is read as "./train.py".
	shellExpansion = regexp.MustCompile(`\$(\w+|\{[^}]*\}|\([^)]*\))`)
	shellWord      = regexp.MustCompile(`(?:"[^"\n]*"|'[^'\n]*'|[^\s;&|<>()"'])+`)
)

func (s *sources) addShellFile(path string) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return s.addShell(string(b), s.dir, filepath.Dir(realPath(path)))
}

// addShell adds the scripts and modules that shell code refers to. Relative paths are tried in each
// of the given directories.
func (s *sources) addShell(code string, folders ...string) error {
	code = shellExpansion.ReplaceAllString(shellComment.ReplaceAllString(code, ""), ".")
	previous := ""
	for _, word := range shellWord.FindAllString(code, -1) {
		word = strings.NewReplacer(`"`, "", "'", "").Replace(word)
		if previous == "-m" {
			s.modules = append(s.modules, word)
		}
		for _, folder := range folders {
			s.addPythonPath(word, folder)
			// The word may have the form --flag=PATH or NAME=PATH, so skip everything up to the
			// first equals sign.
			if err := s.addScript(resolve(folder, word[strings.IndexByte(word, '=')+1:])); err != nil {
				return err
			}
		}
		if previous == "cd" {
			for _, folder := range slices.Clone(folders) {
				if next := resolve(folder, word); isFolder(next) && !slices.Contains(folders, next) {
					folders = append(folders, next)
					s.addRoot(next)
				}
			}
		}
		previous = word
	}
	return nil
}

// addScript adds a file that shell code refers to, if it is a Python or shell script. Other files
// are ignored, because they may be the trainer's output.
func (s *sources) addScript(path string) error {
	if !IsFile(path) {
		return nil
	}
	name := filepath.Base(path)
	switch filepath.Ext(name) {
	case ".py":
		s.noteScript(path)
		_, err := s.add(modulePrefix+strings.TrimSuffix(name, ".py"), path)
		return err
	case ".sh":
		if added, err := s.add(scriptPrefix+name, path); !added {
			return err
		}
		return s.addShellFile(path)
	}
	return nil
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
