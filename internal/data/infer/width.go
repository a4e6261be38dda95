package infer

import (
	"slices"

	"choir.example/internal/data/schemas"
)

// foldWidth sets Schema.FoldWidth if the schema has a category that it applies to. Of categories
// that differ only in the width of their characters, it keeps one, and prefers the narrow spelling.
func foldWidth(s *schemas.Schema) {
	for i := range s.Columns {
		c := &s.Columns[i]
		if !schemas.Folds(s, c) || c.Part != "" {
			continue
		}
		s.FoldWidth = true
		kept := map[string]string{}
		for _, word := range c.Categories {
			if narrow := schemas.Narrow(word); kept[narrow] == "" || word == narrow {
				kept[narrow] = word
			}
		}
		c.Categories = slices.DeleteFunc(slices.Clone(c.Categories),
			func(word string) bool { return kept[schemas.Narrow(word)] != word })
	}
}
