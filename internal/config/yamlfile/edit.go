package yamlfile

import (
	"fmt"

	"go.yaml.in/yaml/v4"
)

// SetInItem sets a key in a file's text, in that item of a top-level list which has this name.
// Comments stay.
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
	return nil, fmt.Errorf("%s has no item with name: %s", list, name)
}

// mappingValue returns the value of a key in a mapping, or a new empty node.
func mappingValue(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; mapping.Kind == yaml.MappingNode && i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	return &yaml.Node{}
}
