package model

import "choir.example/internal/data/schemas"

// UsualFor is the former name of DefaultArchitecture.
//
// Deprecated: Use [DefaultArchitecture].
func UsualFor(s *schemas.Schema) Architecture { return DefaultArchitecture(s) }
