package fedavg

import "choir.example/model"

// Lesson is an earlier name.
//
// Deprecated: Use [LocalConfig].
type Lesson = LocalConfig

// Usual is an earlier name.
//
// Deprecated: Use [LocalSettings.WithDefaults].
func (s LocalSettings) Usual() LocalSettings { return s.WithDefaults() }

// Usual is an earlier name.
//
// Deprecated: Use [Compression.WithDefaults].
func (c Compression) Usual() Compression { return c.WithDefaults() }

// UsualFor is an earlier name.
//
// Deprecated: Use [LocalSettings.WithDefaultsFor].
func (s LocalSettings) UsualFor(a model.Architecture, strategy string) LocalSettings {
	return s.WithDefaultsFor(a, strategy)
}

// UsualRoot is an earlier name.
//
// Deprecated: Use [DefaultRootExamples].
const UsualRoot = DefaultRootExamples
