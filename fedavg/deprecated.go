package fedavg

import "choir.example/model"

// Lesson is the former name of LocalConfig.
//
// Deprecated: Use [LocalConfig].
type Lesson = LocalConfig

// Usual is the former name of WithDefaults.
//
// Deprecated: Use [LocalSettings.WithDefaults].
func (s LocalSettings) Usual() LocalSettings { return s.WithDefaults() }

// Usual is the former name of WithDefaults.
//
// Deprecated: Use [Compression.WithDefaults].
func (c Compression) Usual() Compression { return c.WithDefaults() }

// UsualFor is the former name of WithDefaultsFor.
//
// Deprecated: Use [LocalSettings.WithDefaultsFor].
func (s LocalSettings) UsualFor(a model.Architecture, strategy string) LocalSettings {
	return s.WithDefaultsFor(a, strategy)
}

// UsualRoot is the former name of DefaultRootExamples.
//
// Deprecated: Use [DefaultRootExamples].
const UsualRoot = DefaultRootExamples
