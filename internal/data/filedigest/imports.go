package filedigest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// importStatement matches a Python import statement. It captures the module after "from" and the
// list of names after "import".
var importStatement = regexp.MustCompile(
	`(?m)(?:^|[;:])[ \t]*(?:from[ \t]+(\S+)[ \t]+)?import[ \t]*(\([^)]*\)|[^\n;]+)`)

// The `comment` pattern matches a Python comment. It also treats a # inside a string as the start
// of a comment. This mistake is harmless, because an import statement rarely follows on the same
// line.
var comment = regexp.MustCompile(`#.*`)

// addImports adds the modules imported by the Python file at path, which is under root.
func (s *sources) addImports(root, path string) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	source := comment.ReplaceAllString(string(b), "")
	source = strings.NewReplacer("\\\n", " ", "\\\r\n", " ").Replace(source)
	for _, statement := range importStatement.FindAllStringSubmatch(source, -1) {
		from := statement[1]
		// Convert a relative import to an absolute module name. Each leading dot goes up one
		// directory level.
		if rest := strings.TrimLeft(from, "."); rest != from {
			up := strings.Repeat("../", len(from)-len(rest))
			// Rel cannot fail here, because path is under root.
			folder, _ := filepath.Rel(root, filepath.Join(path, up))
			from = strings.ReplaceAll(filepath.ToSlash(folder), "/", ".") + "." + rest
		}
		for item := range strings.SplitSeq(strings.Trim(statement[2], "()"), ",") {
			words := strings.Fields(item) // Each imported item has the form "NAME" or "NAME as ALIAS".
			if len(words) == 0 {
				continue
			}
			if err := s.addModule(from + "." + words[0]); err != nil {
				return err
			}
		}
	}
	return nil
}

// addModule adds the module with the given dotted name, its parent packages, and everything they
// import. Modules that are not found under any of s.roots are skipped.
func (s *sources) addModule(name string) error {
	parts := strings.FieldsFunc(name, func(r rune) bool { return r == '.' })
	for _, root := range s.roots {
		for n := range parts {
			key := modulePrefix + strings.Join(parts[:n+1], ".")
			base := filepath.Join(root, filepath.Join(parts[:n+1]...))
			for _, path := range []string{filepath.Join(base, "__init__.py"), base + ".py"} {
				if !IsFile(path) {
					continue
				}
				added, err := s.add(key, path)
				if added {
					err = s.addImports(root, path)
				}
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}
