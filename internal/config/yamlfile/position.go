package yamlfile

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"choir.example/internal/config/setting"
	"go.yaml.in/yaml/v4"
)

// Locate prefixes err with the file path and, if err is a setting.Error, with the line of the
// setting.
func Locate(path string, err error) error {
	var settingErr *setting.Error
	if !errors.As(err, &settingErr) {
		return fmt.Errorf("%s: %w", path, err)
	}
	return fmt.Errorf("%s: %w", Position(path, settingErr.Path), err)
}

// Position returns the location of a setting in a YAML file, as PATH:LINE. `keys` holds the
// setting's YAML keys, joined by dots. If the file does not contain the setting, the line is that
// of the enclosing section.
func Position(path, keys string) string {
	if path == "" {
		return "configuration"
	}
	if line := keyLine(path, keys); line > 0 {
		return fmt.Sprintf("%s:%d", path, line)
	}
	return path
}

// keyLine returns the line number of a setting in the file at path. The keys are joined by dots, as
// in setting.Error. If the file lacks the setting, keyLine returns the line of the innermost
// enclosing section, or 0 if there is none.
func keyLine(path, keys string) (line int) {
	b, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	var doc yaml.Node
	if yaml.Unmarshal(b, &doc) != nil || len(doc.Content) == 0 {
		return 0
	}
	n := doc.Content[0]
	for key := range strings.SplitSeq(keys, ".") {
		at, value := childNode(n, key)
		if at == nil {
			return line
		}
		line, n = at.Line, value
	}
	return line
}

// childNode looks up a key in a YAML mapping, or an index in a YAML list. The first result is the
// YAML node whose line an error should cite: the mapping key, or the list item. The second result
// is the value. Both are nil if nothing is found.
func childNode(n *yaml.Node, key string) (at, value *yaml.Node) {
	switch n.Kind {
	case yaml.SequenceNode:
		if i, err := strconv.Atoi(key); err == nil && i >= 0 && i < len(n.Content) {
			return n.Content[i], n.Content[i]
		}
	case yaml.MappingNode:
		for i := 0; i+1 < len(n.Content); i += 2 {
			if n.Content[i].Value == key {
				return n.Content[i], n.Content[i+1]
			}
		}
	}
	return nil, nil
}
