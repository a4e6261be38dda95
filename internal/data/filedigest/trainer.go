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

// Key prefixes for the digests of a trainer's source files.
const (
	modulePrefix = "trainer.module."
	scriptPrefix = "trainer.script."
)

// Trainer adds the digests of a trainer's files to digests. dir is the command's working directory,
// and env holds its additional environment variables. The keys are:
//
//   - trainer.command.N for a file named by word N of the command, either directly or as
//     --flag=FILE
//   - trainer.module.NAME for Python code that the command or its shell scripts refer to, and for
//     everything that this code imports
//   - trainer.script.NAME for other shell scripts
//
// Imports are looked up in dir, in the directories of Python scripts, and in any PYTHONPATH set by
// env, the command or a shell script. Python code can reorder its search path, so every match of a
// module is included in its digest.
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
	// Resolve imports last, once all search directories have been collected.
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

// Strategy is like Trainer, for the command of an external strategy. Its keys start with
// "strategy." instead of "trainer.".
func Strategy(command []string, dir string, digests map[string]string) error {
	found := map[string]string{}
	err := Trainer(command, dir, nil, found)
	for key, digest := range found {
		digests["strategy"+strings.TrimPrefix(key, "trainer")] = digest
	}
	return err
}

// isCode reports whether an input is a program or its source. A command's argument may also name a
// data file, so it counts as code only if it has the extension of a script.
func isCode(key, path string) bool {
	_, rest, _ := strings.Cut(key, ".")
	kind, word, _ := strings.Cut(rest, ".")
	if kind == "command" {
		return word == "0" ||
			slices.Contains([]string{".py", ".sh", ".js", ".jl", ".R"}, filepath.Ext(path))
	}
	return kind == "module" || kind == "script"
}

// NoSourceWarning is the warning to print when LacksSource returns true.
const NoSourceWarning = "the trainer's Python source was not found, so changes to its code may " +
	"go unnoticed; name its files in trainer.command"

// LacksSource reports whether a trainer command is set, but none of the given digests covers its
// Python code.
func LacksSource(command []string, digests map[string]string) bool {
	for i, word := range command {
		// choir's own trainer is an installed library, like those that any trainer imports.
		if filepath.Ext(word) == ".py" && digests[wordKey(i)] != "" || word == "choir.language" {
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
	roots   []string           // directories in which imports are looked up
	scripts []string           // paths of Python scripts, with symbolic links resolved
	modules []string           // modules passed to the -m flag
	seen    map[[2]string]bool // files already added, by digest key and resolved path
	digests map[string]string
}

// addWord adds the files that one word of the trainer's command refers to. `path` is the word
// interpreted as a file path. If that file exists, addWord adds it. Otherwise addWord treats the
// word as shell code, like the argument of `sh -c`, and adds the files that the code refers to.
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
		// If the script's name does not end in .py, also record the script as a module. Otherwise
		// the function LacksSource would not recognise it as Python code.
		if filepath.Ext(word) != ".py" {
			_, err = s.add(modulePrefix+"__main__", path)
		}
	}
	return err
}

// add mixes a file's digest into s.digests[key]. It returns false if the file was already added
// under that key.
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

// noteScript records a Python script and adds its directory to the import search path. If the
// script is a symbolic link, Python imports from the target's directory, so that is added too.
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

// addPythonPath takes an environment variable in the form NAME=VALUE. If it is PYTHONPATH, its
// entries are added to the import search path.
func (s *sources) addPythonPath(variable, dir string) {
	if list, ok := strings.CutPrefix(variable, "PYTHONPATH="); ok {
		for _, entry := range filepath.SplitList(list) {
			s.addRoot(resolve(dir, entry))
		}
	}
}

// language returns ".py" for a Python script, ".sh" for a shell script and "" for other files,
// based on the file's extension or its #! line.
func language(path string) string {
	extension := filepath.Ext(realPath(path))
	if extension == ".py" || extension == ".sh" {
		return extension
	}
	f, err := os.Open(path)
	if err != nil {
		return "" // The error can be ignored here. It is reported when the file's digest is computed.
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

// cutFlag splits --flag=value after the equals sign. For any other word, flag is empty and value is
// the whole word.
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

// realPath returns the absolute path with symbolic links resolved, or path itself if that fails.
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
