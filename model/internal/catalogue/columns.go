package catalogue

import (
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
)

// CheckNamed returns an error if a named architecture cannot read the schema's columns.
func CheckNamed(name string, s *schemas.Schema) error {
	named, ok := architectures[name]
	if !ok || name == WideDeep || named.supportsColumns(s) {
		return nil // Spec reports an unknown name, and CheckColumns of a Network what layers cannot read
	}
	ids, plain := s.IDColumn()
	unread := max(ids, 0)
	if len(named.ids) > 0 && plain >= 0 {
		unread = plain
	}
	return setting.Errorf("architecture.name", " is %s, which does not read column %s of kind %s; %s",
		name, s.Columns[unread].Name, s.Columns[unread].Kind, suggestArchitecture(s))
}

// supportsColumns reports whether the architecture reads all columns: only plain ones, or as many
// of ids and texts as it has tables.
func (a architecture) supportsColumns(s *schemas.Schema) bool {
	ids, plain := s.IDColumn()
	if len(a.ids) == 0 {
		return ids < 0
	}
	return plain < 0 && len(a.ids) == len(s.Tables())
}

// suggestArchitecture says which architecture reads a schema's columns.
func suggestArchitecture(s *schemas.Schema) string {
	ids, _ := s.IDColumn()
	for _, name := range []string{"mlp", "next-item", "text", "recommend-mlp"} {
		if name == "next-item" && s.Columns[max(ids, 0)].Kind != schemas.Sequence {
			continue // it reads a history
		}
		if architectures[name].supportsColumns(s) {
			return "want " + name
		}
	}
	return "want " + WideDeep
}
