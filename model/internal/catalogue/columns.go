package catalogue

import (
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
)

// CheckNamed returns an error if a named architecture cannot read the schema's columns.
func CheckNamed(name string, s *schemas.Schema) error {
	named, ok := architectures[name]
	if !ok || name == WideDeep || named.supportsColumns(s) {
		// Two cases are accepted here because they are checked elsewhere. Architecture.Spec rejects
		// unknown architecture names, and Network.CheckColumns checks architectures with custom
		// layers.
		return nil
	}
	ids, plain := s.IDColumn()
	unread := max(ids, 0)
	if len(named.ids) > 0 && plain >= 0 {
		unread = plain
	}
	return setting.Errorf("architecture.name", " is %s, which does not read column %s of kind %s; %s",
		name, s.Columns[unread].Name, s.Columns[unread].Kind, suggestArchitecture(s))
}

// supportsColumns reports whether the architecture can read all of the schema's feature columns. An
// architecture without embedding tables cannot read id columns. An architecture with embedding
// tables needs exactly one id or text column per table, and cannot read other columns.
func (a architecture) supportsColumns(s *schemas.Schema) bool {
	ids, plain := s.IDColumn()
	if len(a.ids) == 0 {
		return ids < 0
	}
	return plain < 0 && len(a.ids) == len(s.Tables())
}

// suggestArchitecture returns a hint that names an architecture that can read the schema's columns.
func suggestArchitecture(s *schemas.Schema) string {
	ids, _ := s.IDColumn()
	for _, name := range []string{"mlp", "next-item", "text", "recommend-mlp"} {
		if name == "next-item" && s.Columns[max(ids, 0)].Kind != schemas.Sequence {
			continue // Do not suggest the next-item architecture, which needs a sequence column.
		}
		if architectures[name].supportsColumns(s) {
			return "use " + name
		}
	}
	return "use " + WideDeep
}
