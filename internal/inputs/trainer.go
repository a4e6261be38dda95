package inputs

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// Trainer adds the digests of a trainer's files. dir is the command's working directory.
//
// A file that word N of the command names, alone or as --flag=FILE, has the key trainer.command.N.
// A Python module has the key trainer.module.NAME. Modules count if a script, or a module after -m,
// imports them from its own folder, directly or through other modules.
func Trainer(command []string, dir string, digests map[string]string) error {
	for i, word := range command {
		if i > 0 && command[i-1] == "-m" {
			if err := addModule(dir, word+".__main__", digests); err != nil {
				return err
			}
		}
		_, path := cutFlag(word)
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		if !IsFile(path) {
			continue
		}
		digest, err := File(path)
		if err != nil {
			return err
		}
		digests[wordKey(i)] = digest
		if filepath.Ext(path) == ".py" {
			if err := addImports(filepath.Dir(path), path, digests); err != nil {
				return err
			}
		}
	}
	return nil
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

// importStatement captures the module after from, and the list after import.
var importStatement = regexp.MustCompile(
	`(?m)(?:^|[;:])[ \t]*(?:from[ \t]+(\S+)[ \t]+)?import[ \t]*(\([^)]*\)|[^\n;]+)`)

// comment also matches a # in a string, where no import statement follows in ordinary code.
var comment = regexp.MustCompile(`#.*`)

// addImports adds the modules below root that a Python file imports.
func addImports(root, path string, digests map[string]string) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	source := comment.ReplaceAllString(string(b), "")
	source = strings.NewReplacer("\\\n", " ", "\\\r\n", " ").Replace(source)
	for _, statement := range importStatement.FindAllStringSubmatch(source, -1) {
		from := statement[1]
		if rest := strings.TrimLeft(from, "."); rest != from { // each dot goes up one level
			up := strings.Repeat("../", len(from)-len(rest))
			folder, _ := filepath.Rel(root, filepath.Join(path, up)) // path is below root
			from = strings.ReplaceAll(filepath.ToSlash(folder), "/", ".") + "." + rest
		}
		for item := range strings.SplitSeq(strings.Trim(statement[2], "()"), ",") {
			words := strings.Fields(item) // NAME, or NAME as ALIAS
			if len(words) == 0 {
				continue
			}
			if err := addModule(root, from+"."+words[0], digests); err != nil {
				return err
			}
		}
	}
	return nil
}

// addModule adds a module with a dotted name, the packages above it, and all that they import.
// It skips those that are not below root.
func addModule(root, name string, digests map[string]string) (err error) {
	parts := strings.FieldsFunc(name, func(r rune) bool { return r == '.' })
	for n := range parts {
		key := "trainer.module." + strings.Join(parts[:n+1], ".")
		base := filepath.Join(root, filepath.Join(parts[:n+1]...))
		for _, path := range []string{filepath.Join(base, "__init__.py"), base + ".py"} {
			if digests[key] != "" || !IsFile(path) {
				continue
			}
			if digests[key], err = File(path); err != nil {
				return err
			}
			if err := addImports(root, path, digests); err != nil {
				return err
			}
		}
	}
	return nil
}
