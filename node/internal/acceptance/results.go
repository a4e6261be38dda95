package acceptance

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

// Result holds the metrics of a model's federated, local and personal versions on the node's own
// validation rows.
type Result struct {
	Model     string   `json:"model"`
	Metric    string   `json:"figure"`             // name of the metric, such as accuracy
	Release   uint64   `json:"release"`            // version of the evaluated release
	Federated *float64 `json:"others,omitempty"`   // metric of the release
	Local     *float64 `json:"alone,omitempty"`    // metric of the local model
	Personal  *float64 `json:"personal,omitempty"` // metric of the personal model
	// SharedLine and PersonalLine put Federated and Personal beside the baseline; see Headline.
	SharedLine   *livequality.Headline `json:"shared_line,omitempty"`
	PersonalLine *livequality.Headline `json:"personal_line,omitempty"`
	// Baskets holds all metrics of a basket recommender, on the node's newest baskets.
	Baskets *metricfmt.Baskets `json:"baskets,omitempty"`
	// Refused is the latest release that the node rejected for performing worse on the node's rows.
	Refused *RefusedRelease `json:"refused,omitempty"`
	// NotEvaluated explains why the node's validation rows cannot be used to evaluate releases, and
	// how to fix that.
	NotEvaluated string `json:"unjudged,omitempty"`
}

// Headline returns the result of the model that the node serves, or nil if there is none.
func (w Result) Headline() *livequality.Headline {
	switch {
	case w.Federated == nil:
		return nil
	case w.Baskets != nil:
		return BasketHeadline(livequality.SourceValidation, w.Baskets, float64(w.Baskets.All.Count()))
	case w.Personal != nil:
		return w.PersonalLine
	}
	return w.SharedLine
}

// BasketHeadline returns a recommender's result on all its cases, beside the stronger baseline.
// `weight` is the number of independent cases.
func BasketHeadline(source string, b *metricfmt.Baskets, weight float64) *livequality.Headline {
	log := b.Log()
	h := &livequality.Headline{Source: source, Rows: b.All.Count(), Metric: log.Figures[0].Key,
		Baskets: log == scorecard.PurchaseLog, Events: log == scorecard.EventLog,
		Title: log.Figures[0].Title, Served: b.All.Served, Baseline: b.All.Popularity,
		BaselineName: scorecard.Popularity.Name, Verdict: b.Verdict}
	if own := b.All.Own(); own != nil && *own > h.Baseline {
		h.Baseline, h.BaselineName = *own, log.Own.Name
	}
	r := scorecard.Result{Metric: h.Metric, Model: h.Served, Baseline: h.Baseline, Weight: weight}
	h.Worse = h.Verdict == scorecard.NotBetter && r.ClearlyWorse()
	return h
}

func (w Result) isEmpty() bool {
	return w.Federated == nil && w.Refused == nil && w.NotEvaluated == ""
}

// RefusedRelease is a release that the node has rejected and does not serve.
type RefusedRelease struct {
	Release uint64 `json:"release"` // version of the release
	Reason  string `json:"reason"`  // explanation and fix, for the node owner
}

const resultsFile = "worth"

// savedResult is a Result plus the state that the node needs to keep it up to date.
type savedResult struct {
	Result
	Job []byte `json:"job,omitempty"` // spec of the job that trains the model
	// TrainingDigest is a digest of the rows and settings with which the local model was trained.
	// If it is empty, the model needs to be trained.
	TrainingDigest string `json:"trained,omitempty"`
	TooLarge       bool   `json:"unkept,omitempty"` // the local model is too large to keep
	// version of the release that was last compared with the local model
	ComparedRelease uint64 `json:"done,omitempty"`
	// ValidationRows is the number of validation rows that the node had when it last compared a
	// release with the local model.
	ValidationRows int `json:"judged,omitempty"`
	// BasketRows is the table's size when Baskets was measured, and Personalised is whether the
	// node's own sales were allowed.
	BasketRows   int  `json:"basket_rows,omitempty"`
	Personalised bool `json:"personalised,omitempty"`
	// Largest is the memory size of the largest release that the node evaluated. It is set only if
	// the node must keep secret which release it chose to serve. It is then used instead of the
	// served release's real size, which could reveal the choice.
	Largest Size `json:"largest,omitzero"`

	// Basis selects the rows on which the served release is evaluated.
	Basis        Basis `json:"basis,omitzero"`
	RefusedBasis Basis `json:"refused_basis,omitzero"`
}

// setNotEvaluated records why the model's releases cannot be evaluated. An empty reason means that
// they can. A non-empty reason also clears the saved metrics, because the node may no longer be
// allowed to use the rows that they were computed on.
func (w *savedResult) setNotEvaluated(why string) {
	w.NotEvaluated = why
	if why != "" {
		w.Federated, w.Local, w.Personal, w.TrainingDigest = nil, nil, nil, ""
		w.SharedLine, w.PersonalLine = nil, nil
	}
}

// isDone reports whether the node has finished evaluating the given release. If the node can train
// a local model, that includes the comparison with the local model.
func (w savedResult) isDone(release uint64) bool {
	return w.ComparedRelease == release && (w.Job == nil || w.TrainingDigest != "")
}

// results stores a savedResult for each model in an encrypted file.
type results struct {
	file sealedfile.File

	mu      sync.Mutex // guards the field below
	byModel map[string]savedResult
}

// openResults loads the results file. If the file is damaged, it returns empty results, and the
// node evaluates its models again.
func openResults(dir string, box *seal.Box, log *slog.Logger) *results {
	w := &results{file: sealedfile.In(dir, resultsFile, box), byModel: map[string]savedResult{}}
	if err := w.file.ReadJSON(&w.byModel); err != nil {
		log.Warn("cannot read the saved evaluation results; evaluating the models again",
			"file", w.file.Path, "error", err)
		w.byModel = map[string]savedResult{}
		if errors.Is(err, seal.ErrSealed) && os.Remove(w.file.Path) == nil {
			sealedfile.RecordRepair(dir, resultsFile, "removed; the node evaluates its models again")
		}
	}
	return w
}

// ForgetRows removes all that a stopped node's saved results say about its rows. It keeps the
// settings that came with the served releases.
func ForgetRows(dir string, box *seal.Box, log *slog.Logger) error {
	w := openResults(dir, box, log)
	for model, one := range w.byModel {
		w.byModel[model] = savedResult{Result: Result{Model: model}, Job: one.Job, Basis: one.Basis,
			Largest: one.Largest}
	}
	return w.file.WriteJSON(w.byModel)
}

func (w *results) get(model string) savedResult {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.byModel[model]
}

// update calls the given function to modify a model's result, and then writes the file. The change
// takes effect in memory even if the write fails, for example because the disk is full.
func (w *results) update(model string, how func(*savedResult)) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	one := w.byModel[model]
	one.Model = model
	how(&one)
	w.byModel[model] = one
	return w.file.WriteJSON(w.byModel)
}

// all returns the results, sorted by name.
func (w *results) all() (all []Result) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for one := range maps.Values(w.byModel) {
		all = append(all, one.Result)
	}
	slices.SortStableFunc(all, func(a, b Result) int { return cmp.Compare(a.Model, b.Model) })
	return all
}

func (w *results) largest() map[string]Size {
	w.mu.Lock()
	defer w.mu.Unlock()
	sizes := map[string]Size{}
	for model, one := range w.byModel {
		if one.Largest != (Size{}) {
			sizes[model] = one.Largest
		}
	}
	return sizes
}

// String formats the result as one line, such as "questions: accuracy local 0.871, federated 0.904
// (release 2)". A basket recommender takes several lines.
func (w Result) String() string {
	if w.Baskets != nil {
		return strings.Join(w.Baskets.Lines(fmt.Sprintf("%s: %s of release %d on this node's %s",
			w.Model, w.Metric, w.Release, w.Baskets.Log().Newest())), "\n")
	}
	var parts []string
	if w.Local != nil {
		parts = append(parts, "local "+format.Metric(*w.Local))
	}
	if w.Federated != nil && w.Personal != nil {
		parts = append(parts, fmt.Sprintf("federated %s, personal %s (release %d)",
			format.Metric(*w.Federated), format.Metric(*w.Personal), w.Release))
	} else if w.Federated != nil {
		parts = append(parts, fmt.Sprintf("federated %s (release %d)",
			format.Metric(*w.Federated), w.Release))
	}
	return fmt.Sprintf("%s: %s %s", w.Model, w.Metric, strings.Join(parts, ", "))
}
