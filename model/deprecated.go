package model

import "choir.example/model/internal/data"

// UsualFor is an earlier name.
//
// Deprecated: Use [DefaultArchitecture].
func UsualFor(s *data.Schema) Architecture { return DefaultArchitecture(s) }
