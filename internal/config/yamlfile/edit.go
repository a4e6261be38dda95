package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v4"
)

// SetKeys sets top-level keys of a YAML document to new string values and preserves all other
// lines. An empty value removes the key. New keys are appended at the end.
func SetKeys(text []byte, values map[string]string) (_ []byte, err error) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		var line []byte
		if values[key] != "" {
			line = fmt.Appendf(nil, "%s: %q\n", key, values[key])
		}
		if text, err = replaceEntry(text, key, line); err != nil {
			return nil, err
		}
	}
	return text, nil
}

// replaceEntry replaces a top-level entry of a YAML document with the given line. The replaced text
// runs from the line of the key through the first line of its value.
func replaceEntry(text []byte, key string, line []byte) ([]byte, error) {
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		return nil, err
	}
	var k, v *yaml.Node
	if len(doc.Content) > 0 {
		k, v = childNode(doc.Content[0], key)
	}
	if k == nil {
		return slices.Concat(bytes.TrimRight(text, "\n"), []byte("\n"), line), nil
	}
	lines := slices.Collect(bytes.Lines(text))
	if k.Column != 1 || v.Line > len(lines) || !bytes.Contains(lines[k.Line-1], []byte(key)) {
		return nil, fmt.Errorf("cannot change %s, because the key is not at the start of a line", key)
	}
	return bytes.Join(slices.Replace(lines, k.Line-1, v.Line, line), nil), nil
}

// OmitKeysOf returns a YAML document without the top-level keys that `other` has too, and lists
// those keys. The result is empty if no key remains.
func OmitKeysOf(text, other []byte) (rest []byte, omitted []string, err error) {
	var doc, otherDoc yaml.Node
	err = errors.Join(yaml.Unmarshal(text, &doc), yaml.Unmarshal(other, &otherDoc))
	if err != nil {
		return nil, nil, err
	}
	if len(doc.Content) == 0 || len(otherDoc.Content) == 0 {
		return text, nil, nil
	}
	kept := &yaml.Node{Kind: yaml.MappingNode}
	for entry := range slices.Chunk(doc.Content[0].Content, 2) {
		if at, _ := childNode(otherDoc.Content[0], entry[0].Value); at != nil {
			omitted = append(omitted, at.Value)
		} else {
			kept.Content = append(kept.Content, entry...)
		}
	}
	if len(kept.Content) == 0 {
		return nil, omitted, nil
	}
	rest, err = yaml.Dump(kept, yaml.WithV3Defaults(), yaml.WithIndent(2), yaml.WithLineWidth(-1))
	return rest, omitted, err
}

// SetInItem edits one item of a top-level list in a YAML document. It finds the item whose "name"
// field equals `name`, and sets `key` to `value` in that item. Comments are preserved.
func SetInItem(text []byte, list, name, key, value string) ([]byte, error) {
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		return nil, err
	}
	for _, top := range doc.Content {
		for _, item := range mappingValue(top, list).Content {
			if mappingValue(item, "name").Value != name {
				continue
			}
			entry := mappingValue(item, key)
			if entry.Kind == 0 {
				item.Content = append(item.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, entry)
			}
			entry.SetString(value)
			return yaml.Dump(&doc, yaml.WithV3Defaults(), yaml.WithIndent(2), yaml.WithLineWidth(-1))
		}
	}
	return nil, fmt.Errorf("%s has no item named %s", list, name)
}

// mappingValue returns the value of a key in a mapping, or a new empty node if the key is absent.
func mappingValue(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; mapping.Kind == yaml.MappingNode && i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	return &yaml.Node{}
}
