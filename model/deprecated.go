package model

import "choir.example/internal/data/schemas"

// UsualFor is an earlier name.
//
// Deprecated: Use [DefaultArchitecture].
func UsualFor(s *schemas.Schema) Architecture { return DefaultArchitecture(s) }
