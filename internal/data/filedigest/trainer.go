package filedigest

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Prefixes of the keys of a trainer's sources.
const (
	modulePrefix = "trainer.module."
	scriptPrefix = "trainer.script."
)

// Trainer adds the digests of a trainer's files. dir is the command's working directory, and env
// has its further variables.
//
// A file that word N of the command names, alone or as --flag=FILE, has the key trainer.command.N.
// Python code that the command or its shell scripts name, and all that this code imports, has keys
// trainer.module.NAME. Further shell scripts have keys trainer.script.NAME.
//
// Imports are looked up in dir, in the folders of Python scripts, and in a PYTHONPATH that env, the
// command or a shell script sets. Code can reorder these, so a module counts in all that have it.
func Trainer(command []string, dir string, env []string, digests map[string]string) error {
	s := &sources{dir: dir, roots: []string{dir}, seen: map[[2]string]bool{}, digests: digests}
	for _, variable := range env {
		s.addPythonPath(variable, dir)
	}
	for i, word := range command {
		if i > 0 && command[i-1] == "-m" {
			s.modules = append(s.modules, word)
		}
		_, name := cutFlag(word)
		if err := s.addWord(wordKey(i), word, resolve(dir, name)); err != nil {
			return err
		}
	}
	// Only now are all roots known.
	for _, script := range s.scripts {
		if err := s.addImports(filepath.Dir(script), script); err != nil {
			return err
		}
	}
	for _, module := range s.modules {
		if err := s.addModule(module + ".__main__"); err != nil {
			return err
		}
	}
	return nil
}

// NoSourceWarning is for a trainer of which LacksSource is true.
const NoSourceWarning = "found no Python source of the trainer, so changes to its code may go " +
	"unnoticed; name its files in trainer.command"

// LacksSource reports whether there is a command, and none of the digests is of its Python code.
func LacksSource(command []string, digests map[string]string) bool {
	for i, word := range command {
		if filepath.Ext(word) == ".py" && digests[wordKey(i)] != "" {
			return false
		}
	}
	for key := range digests {
		if strings.HasPrefix(key, modulePrefix) {
			return false
		}
	}
	return len(command) > 0
}

// sources collects the files of one trainer.
type sources struct {
	dir     string
	roots   []string           // folders in which imports are looked up
	scripts []string           // real paths of Python scripts
	modules []string           // named by -m
	seen    map[[2]string]bool // by key and real path
	digests map[string]string
}

// addWord adds the file at path, or else what a word of the command names, as after sh -c.
func (s *sources) addWord(key, word, path string) (err error) {
	if !IsFile(path) {
		return s.addShell(word, s.dir)
	}
	if s.digests[key], err = File(path); err != nil {
		return err
	}
	switch language(path) {
	case ".sh":
		return s.addShellFile(path)
	case ".py":
		s.noteScript(path)
		if filepath.Ext(word) != ".py" { // only this key tells LacksSource that it is Python
			_, err = s.add(modulePrefix+"__main__", path)
		}
	}
	return err
}

// add adds a file to the digest of a key. It reports false if the key already covers the file.
func (s *sources) add(key, path string) (bool, error) {
	id := [2]string{key, realPath(path)}
	if s.seen[id] {
		return false, nil
	}
	s.seen[id] = true
	digest, err := File(path)
	if earlier := s.digests[key]; earlier != "" {
		digest = Bytes([]byte(earlier + digest))
	}
	s.digests[key] = digest
	return err == nil, err
}

// noteScript notes a Python script. Python imports from the folder of a link's target.
func (s *sources) noteScript(path string) {
	target := realPath(path)
	s.scripts = append(s.scripts, target)
	s.addRoot(filepath.Dir(target))
	s.addRoot(filepath.Dir(path))
}

func (s *sources) addRoot(folder string) {
	if !slices.Contains(s.roots, folder) {
		s.roots = append(s.roots, folder)
	}
}

// addPythonPath adds the roots of a NAME=VALUE that sets PYTHONPATH.
func (s *sources) addPythonPath(variable, dir string) {
	if list, ok := strings.CutPrefix(variable, "PYTHONPATH="); ok {
		for _, entry := range filepath.SplitList(list) {
			s.addRoot(resolve(dir, entry))
		}
	}
}

// language returns .py for a Python script and .sh for a shell script, by its name or its #! line.
func language(path string) string {
	extension := filepath.Ext(realPath(path))
	if extension == ".py" || extension == ".sh" {
		return extension
	}
	f, err := os.Open(path)
	if err != nil {
		return "" // its digest reports that
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, 256))
	line, _, _ := bytes.Cut(head, []byte("\n"))
	switch {
	case !bytes.HasPrefix(line, []byte("#!")):
		return ""
	case bytes.Contains(line, []byte("python")):
		return ".py"
	}
	return ".sh"
}

func wordKey(i int) string { return fmt.Sprint("trainer.command.", i) }

// cutFlag splits --flag=value after the equals sign. Any other word is all value.
func cutFlag(word string) (flag, value string) {
	if !strings.HasPrefix(word, "-") {
		return "", word
	}
	at := strings.IndexByte(word, '=') + 1
	return word[:at], word[at:]
}

func resolve(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// realPath returns an absolute path without links, or path itself if that fails.
func realPath(path string) string {
	target, err := filepath.Abs(path)
	if err == nil {
		target, err = filepath.EvalSymlinks(target)
	}
	if err != nil {
		return path
	}
	return target
}
