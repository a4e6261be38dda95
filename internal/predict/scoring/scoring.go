// Package scoring implements batch prediction for the rows of a file. The choir predict command
// reads the file into rows of the release's schema. It then either runs a Scorer itself or sends
// the rows to a node (see EncodeRequest), which retains them only in its prediction log.
package scoring

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/model"
	"choir.example/model/task"
)

// Model describes a release for batch prediction: how to read an input file, and which models make
// the predictions.
type Model struct {
	Name    string `json:"name"`
	Version uint64 `json:"version"` // release version; 0 if the model was read from a file
	Variant string `json:"variant"`
	// Schema is the release's schema. On a node it can also have the time zone and column aliases
	// of the node's table; see WithTableOptions.
	Schema  *schemas.Schema   `json:"schema"`
	Dialect *dialects.Dialect `json:"dialect"` // format options of the node's table, or nil
	Refuses bool              `json:"refuses"` // whether unknown values are errors
	// Spellings says how the node's table has written its hashed ids.
	Spellings schemas.Spellings `json:"spellings,omitzero"`
	// Shared and Personal identify the federated and the personal model. Personal is empty if there
	// is no personal model.
	Shared   string `json:"shared"`
	Personal string `json:"personal"`
	// Logs is true if the node's table has a prediction log. Identifiers describes the columns that
	// such a log needs. It is set even if the log is off, because another shop's node may have one.
	Logs        bool             `json:"logs,omitempty"`
	Identifiers []schemas.Column `json:"identifiers,omitempty"`
}

// Describe returns a Model with the fields that can be filled in from m alone.
func Describe(m *model.Model) Model {
	return Model{Name: m.Name, Variant: m.Variant, Schema: m.Schema,
		Refuses: m.Unseen == model.UnseenRefuse}
}

// WithCellOptions returns a copy of a release's schema that reads cells as a node's table does. The
// copy has the table's time zone, counter, times of day and ids for guests, and its rules for the
// spelling of ids and categories (see FoldsAllCategories). No categories or other data are copied.
func WithCellOptions(release, table *schemas.Schema) *schemas.Schema {
	if schemas.HasCounter(table) && !schemas.HasParts(release) {
		release = schemas.WithCounter(release)
	}
	s := *release.WithZone(table.Zone())
	s.Grow = FoldsAllCategories(table)
	s.FoldWidth = table.FoldWidth
	s.FoldIDs = table.FoldIDs
	s.Columns = slices.Clone(s.Columns)
	for _, c := range table.Columns {
		if c.TimeOfDay == nil && !c.Owner {
			continue
		}
		if k := schemas.ColumnIndex(&s, c.Name); k >= 0 {
			schemas.AddTimesOfDay(&s.Columns[k], c.TimeOfDay)
			if s.Columns[k].Owner {
				s.Columns[k].Guests = c.Guests
			}
		}
	}
	return &s
}

// WithTableOptions is like WithCellOptions, for files. The copy also has the table's column aliases,
// and ignores its other columns.
func WithTableOptions(release, table *schemas.Schema) *schemas.Schema {
	s := *WithCellOptions(release, table)
	s.Ignore = nil
	others := slices.Concat(release.Ignore, table.Ignore)
	named := func(name string) int {
		return slices.IndexFunc(s.Columns, func(c schemas.Column) bool { return c.Name == name })
	}
	var aliases []string
	for _, c := range table.Columns {
		k := named(c.Name)
		if k < 0 {
			others = append(append(others, c.Name), c.Aliases...)
			continue
		}
		s.Columns[k].Aliases = slices.DeleteFunc(slices.Clone(c.Aliases),
			func(alias string) bool { return named(alias) >= 0 })
		aliases = append(aliases, c.Aliases...)
	}
	for _, name := range others {
		if named(name) < 0 && !slices.Contains(aliases, name) && !slices.Contains(s.Ignore, name) {
			s.Ignore = append(s.Ignore, name)
		}
	}
	return &s
}

// FoldsAllCategories reports whether a table treats different spellings of a category as the same
// value, in all of its columns. It returns false if a key column is a category, because key values
// must be kept exactly as sent. The answer cannot be given per column, because a release does not
// record which columns are key columns.
func FoldsAllCategories(table *schemas.Schema) bool {
	for i := 0; table.Grow && i < len(table.Columns); i++ {
		if c := &table.Columns[i]; c.Key && c.Kind == schemas.Category {
			return false
		}
	}
	return table.Grow
}

// MaxBatchRows returns the maximum number of rows in a batch. The limit keeps a batch's rows below
// about 256 KiB, and likewise its predictions.
func MaxBatchRows(s *schemas.Schema) int {
	const values, maxRows, maxItems = 1 << 15, 2048, 100
	if s.Problem() == schemas.Texts { // each text takes seconds
		return 1
	}
	predictions := s.Classes()
	if s.LabelColumn().Kind == schemas.ID {
		predictions = 2 * maxItems
	}
	return min(max(values/max(s.Values(), predictions), 1), maxRows)
}

// Request holds the prediction options for a batch of rows.
type Request struct {
	Model      string   `json:"model"` // the model that must be used: Model.Shared or Model.Personal
	Items      int      `json:"items"`
	Reasons    bool     `json:"reasons"`
	Exclude    []string `json:"exclude"`
	Candidates []string `json:"candidates"`
	OnlyNew    bool     `json:"only_new,omitempty"`
	Target     string   `json:"target,omitempty"`
	// Only and Not hold conditions of the form attribute=value.
	Only     []string `json:"only,omitempty"`
	Not      []string `json:"not,omitempty"`
	Titles   bool     `json:"titles,omitempty"`
	Baseline bool     `json:"baseline,omitempty"`
	// AsIs accepts a forecast for a series without earlier rows.
	AsIs bool `json:"as_is,omitempty"`
	// Identifiers is empty if the batch must not be logged.
	Identifiers Identifiers `json:"identifiers,omitempty"`
	// Last makes the node finish writing its log, and set Predictions.Log.
	Last bool `json:"last,omitempty"`
	// Replaced is set only in the check of a file's sample; see skew.Replaced.
	Replaced map[string]float64 `json:"replaced,omitempty"`
}

// Predictions holds the results for one batch.
type Predictions struct {
	Outputs   []task.Tensor
	Strangers int                  // number of rows whose customer has no known history
	Cut       int                  `json:",omitempty"` // number of texts that the encoder truncated
	Notes     []string             // warnings about the request
	Log       predictionlog.Counts `json:",omitzero"` // for the whole file; see Request.Last
	// Refused maps a row's index to the reason why its outputs are wrong. They must not be used.
	Refused map[int]string `json:",omitempty"`
}

// Scorer computes predictions for batches of rows with one release.
type Scorer struct {
	Model   *model.Model
	Release *predictor.Release
	Adjust  func(rows []schemas.Row, outputs []float32) // applies the personal model; may be nil
	// called before each chunk of rows is predicted; may be nil
	Pause func()
	// Ranker returns predictor.Request.Ranker for a chunk of rows. It may be nil.
	Ranker func(rows []schemas.Row) predictor.Ranker
	// Unavailable is predictor.Request.Unavailable.
	Unavailable []int32
	// Generate is predictor.Request.Generate. It may be nil.
	Generate func(x []float32) (text string, cut bool, err error)
}

// StepRows returns the number of rows that Score passes to the model at a time.
func StepRows(m *model.Model) int {
	// Pass at most 64 rows at a time, because a request that asks for explanations of the
	// predictions may not have more rows.
	const values, maxRows = 1 << 18, 64
	return min(max(values/max(m.Network.Inputs(), m.Network.Outputs()), 1), maxRows)
}

// Score returns the predictions for the given rows. For each row, `owned` lists the items that the
// row's customer already has. It may be nil. If there are no rows, the outputs still have their
// names and widths.
func (s Scorer) Score(q Request, rows []schemas.Row, owned [][]int32) (a Predictions, err error) {
	step, width := StepRows(s.Model), s.Model.Network.Inputs()
	x, logits := make([]float32, min(step, len(rows))*width), []float32(nil)
	one := predictor.Request{Items: q.Items, Reasons: q.Reasons, OnlyNew: q.OnlyNew,
		Exclude: predictor.EncodeItems(q.Exclude), Candidates: predictor.EncodeItems(q.Candidates),
		Unavailable: s.Unavailable, Baseline: q.Baseline, Generate: s.Generate}
	if q.Target != "" {
		one.Target = q.Target
	}
	for from := 0; from == 0 || from < len(rows); from += step {
		if s.Pause != nil {
			s.Pause()
		}
		part := rows[from:min(from+step, len(rows))]
		one.Features = x[:len(part)*width]
		s.Model.Statistics.RowFeatures(part, one.Features)
		if owned != nil {
			one.Owned = owned[from:][:len(part)]
		}
		if s.Adjust != nil {
			one.Adjust = func(outputs []float32) { s.Adjust(part, outputs) }
		}
		if s.Ranker != nil {
			one.Ranker = s.Ranker(part)
		}
		var notes predictor.Warnings
		outputs, err := s.Release.Predict(one, &notes, &logits)
		if err != nil {
			return a, err
		}
		a.Notes = notes.Lines()
		if err := a.add(outputs); err != nil {
			return a, fmt.Errorf("model %s: %w", s.Model.Name, err)
		}
	}
	return a, nil
}

// add appends the outputs for the next chunk of rows to a. It returns an error if an output is not
// finite.
func (a *Predictions) add(outputs []task.Tensor) error {
	for i, t := range outputs {
		if slices.ContainsFunc(t.Numbers, func(x float64) bool { return math.IsNaN(x - x) }) {
			return fmt.Errorf("output %s is not a finite number", t.Name)
		}
		if i == len(a.Outputs) {
			a.Outputs = append(a.Outputs, t)
			continue
		}
		all := &a.Outputs[i]
		all.Numbers, all.Flags = append(all.Numbers, t.Numbers...), append(all.Flags, t.Flags...)
		all.Texts = append(all.Texts, t.Texts...)
	}
	return nil
}
