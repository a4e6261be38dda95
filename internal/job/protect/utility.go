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

// Training is what decides whether a private job can learn, apart from its rows.
type Training struct {
	Privacy fedavg.Privacy  // planned
	Schema  *schemas.Schema // nil if examples are not rows
	Network *model.Network
	Rounds  int // that read one row
	Nodes   int // in a round

	needsTexts bool // whether the model must learn from its hashed texts, whatever else it reads
}

const (
	// rowsPerNoise is fitted to BANKING77: with so many rows for each unit of noise, a head on an
	// encoder gets a third of the answers right.
	rowsPerNoise = .4
	// DefaultUnits stands in where nobody knows how many rows or users the nodes have.
	DefaultUnits = 10_000
	// minReportedUnits are too few to mention, except for texts, of which small federations have
	// fewer.
	minReportedUnits = 1000
)

// UnitsNeeded estimates how many rows or users all nodes need together for the model to learn more
// than noise. It is 0 for jobs that it cannot judge: images, recommenders, and those without a
// schema or privacy.
//
// A class has 1/K of the rows, and 1/K of the P parameters. Its summed gradients must outgrow the
// noise on those, whose norm is σ·√(P/K) for each node that adds all of it.
func (t Training) UnitsNeeded() float64 {
	p, s := t.Privacy, t.Schema
	if !p.Protects() || s == nil || s.Image != nil || s.LabelColumn().Kind == schemas.ID ||
		t.Rounds < 1 {
		return 0
	}
	draws := float64(t.Nodes)
	if mechanism.SharesNoise(p) {
		draws /= float64(mechanism.MasksOf(p).HideAmong)
	}
	// as if one step read all rows
	noise := p.NoiseMultiplier / p.SampleRate / math.Sqrt(float64(t.Rounds)*float64(p.Steps))
	return rowsPerNoise * noise * math.Sqrt(max(draws,
		1)*t.essentialParams()*float64(max(s.Classes(), 1)))
}

// essentialParams is the number of parameters that the model cannot learn without. Beside plain
// columns, it can do without embeddings. Alone they count four times, as a row reads only a few of
// them.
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

// NoiseWarning says that noise drowns what so many rows or users can teach, with a cure. It is
// empty if they may be enough.
func (t Training) NoiseWarning(units int) string {
	needed, unit := t.UnitsNeeded(), "rows"
	if needed <= float64(units) {
		return ""
	}
	if t.Privacy.User != "" {
		unit = "users"
	}
	digit := math.Pow(10, math.Floor(math.Log10(max(needed, 1))))
	return fmt.Sprintf("at epsilon %v on %s, noise drowns a model of %s parameters unless the "+
		"nodes have about %s %s or more together; %s",
		t.Privacy.Epsilon, format.Count(t.Nodes, "node"),
		format.Thousands(fmt.Sprint(t.Network.Size()-t.Network.Frozen()), ","),
		format.Thousands(fmt.Sprint(int64(math.Ceil(needed/digit)*digit)), ","), unit, t.hint())
}

// UnitsWarning is NoiseWarning for a reader who knows the number of rows. It is empty if the job
// has no texts and needs few rows.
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
		return fmt.Sprintf("give column %s a pretrained encoder in the schemas of job and nodes, such "+
			"as encoder: sentence-transformers/all-MiniLM-L6-v2, import the nodes' files again, and "+
			"then submit a job with the default settings",
			t.Schema.Columns[hashed].Name)
	case mechanism.SharesNoise(t.Privacy):
		return "raise epsilon or hide_among, or use fewer classes or a smaller architecture"
	}
	return "raise epsilon, share the noise (privacy: {updates: masked, noise: shared}), or use " +
		"fewer classes or a smaller architecture"
}
