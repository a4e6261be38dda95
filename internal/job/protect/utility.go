package protect

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/format"
	"choir.example/model"
)

// Training describes a private job in enough detail to estimate how many rows it needs to learn
// despite the noise.
type Training struct {
	Privacy fedavg.Privacy  // privacy settings, with the defaults filled in by Plan
	Schema  *schemas.Schema // nil if the examples are not table rows
	Network *model.Network
	Rounds  int // maximum number of training rounds that read any one row
	Nodes   int // number of nodes in a round

	// needsTexts is true if the model is assumed to depend on its text columns, even if the schema
	// has other columns. The text embeddings are then included in the number of parameters that the
	// model must learn.
	needsTexts bool
}

const (
	// rowsPerNoise is the empirical factor that converts a job's total noise into the number of
	// rows that the job needs; see UnitsNeeded. It was measured on the BANKING77 data set, with a
	// classifier on top of a pretrained encoder. The rows were considered enough when the accuracy
	// reached one third.
	rowsPerNoise = .4
	// DefaultUnits is the number of rows or users to assume when the true number is unknown.
	DefaultUnits = 10_000
	// minReportedUnits is the threshold for warning the user about how much data a private job
	// needs. The warning appears if the job needs at least this many rows or users. Jobs with text
	// columns get the warning even below the threshold, because small federations often have fewer
	// than 1000 texts.
	minReportedUnits = 1000
)

// UnitsNeeded estimates how many rows or users the nodes need in total for a private job to learn
// despite the noise. It returns 0 if it has no estimate: for images, recommenders, and jobs without
// a schema or without differential privacy.
//
// To learn a class, the sum of its gradients must exceed the noise on its parameters. With K
// classes and P parameters, each class is assumed to have 1/K of the rows and P/K parameters. If a
// node adds noise with standard deviation σ to each parameter, the noise on one class has norm
// σ·√(P/K).
func (t Training) UnitsNeeded() float64 {
	p, s := t.Privacy, t.Schema
	if !mechanism.DPSGD(p) || s == nil || s.Image != nil || s.LabelColumn().Kind == schemas.ID ||
		t.Rounds < 1 {
		return 0
	}
	draws := float64(t.Nodes)
	if mechanism.SharesNoise(p) {
		draws /= float64(mechanism.MasksOf(p).HideAmong)
	}
	// Training takes many noisy steps, each on a sample of the rows. Treat them as a single step
	// over all rows, and compute the noise multiplier that gives this step the same signal-to-noise
	// ratio.
	noise := p.NoiseMultiplier / p.SampleRate / math.Sqrt(float64(t.Rounds)*float64(p.Steps))
	return rowsPerNoise * noise * math.Sqrt(max(draws,
		1)*t.essentialParams()*float64(max(s.Classes(), 1)))
}

// essentialParams estimates the number of parameters that the model must learn to be useful. If the
// schema has numeric or categorical columns, embeddings are normally left out of the estimate,
// because the model can learn from those columns instead. Otherwise each embedding parameter is
// counted four times, because a row trains only a few of these parameters.
func (t Training) essentialParams() (n float64) {
	_, plain := t.Schema.IDColumn()
	for _, l := range t.Network.Layers() {
		switch {
		case l.Frozen:
		case !strings.HasPrefix(l.Kind, "embedding"):
			n += float64(l.Parameters)
		case plain < 0 || t.needsTexts:
			n += 4 * float64(l.Parameters)
		}
	}
	return n
}

// NoiseWarning returns a warning, with a suggested fix, if the given number of rows or users is too
// small to learn from under the noise. It returns "" if the number may be enough.
func (t Training) NoiseWarning(units int) string {
	needed, unit := t.UnitsNeeded(), "rows"
	if needed <= float64(units) {
		return ""
	}
	if t.Privacy.User != "" {
		unit = "users"
	}
	digit := math.Pow(10, math.Floor(math.Log10(max(needed, 1))))
	return fmt.Sprintf("with epsilon %v and %s, a model with %s parameters needs about %s %s or "+
		"more across all nodes to learn despite the noise; %s",
		t.Privacy.Epsilon, format.Count(t.Nodes, "node"),
		format.Thousands(fmt.Sprint(t.Network.Size()-t.Network.Frozen()), ","),
		format.Thousands(fmt.Sprint(int64(math.Ceil(needed/digit)*digit)), ","), unit, t.hint())
}

// UnitsWarning is like NoiseWarning, for use when the actual number of rows is unknown. The warning
// states how many rows are needed. It returns "" if the job has no text columns and needs fewer
// than minReportedUnits rows or users.
func (t Training) UnitsWarning() string {
	isText := func(c schemas.Column) bool { return c.Kind == schemas.Text }
	if t.Schema == nil || !slices.ContainsFunc(t.Schema.Columns, isText) {
		return t.NoiseWarning(minReportedUnits - 1)
	}
	t.needsTexts = slices.ContainsFunc(t.Schema.Columns, isHashedText)
	return t.NoiseWarning(0)
}

func isHashedText(c schemas.Column) bool { return c.Kind == schemas.Text && c.Encoder == "" }

func (t Training) hint() string {
	hashed := slices.IndexFunc(t.Schema.Columns, isHashedText)
	switch {
	case hashed >= 0:
		return fmt.Sprintf("give column %s a pretrained encoder: (1) add a setting such as encoder: "+
			"sentence-transformers/all-MiniLM-L6-v2 to the column in the schemas of the job and the "+
			"nodes; (2) import the nodes' files again; (3) submit a job with the default settings",
			t.Schema.Columns[hashed].Name)
	case mechanism.SharesNoise(t.Privacy):
		return "raise epsilon or hide_among, or use fewer classes or a smaller architecture"
	}
	return "raise epsilon, share the noise (privacy: {updates: masked, noise: shared}), or use " +
		"fewer classes or a smaller architecture"
}
