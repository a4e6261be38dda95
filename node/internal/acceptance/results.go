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

	"choir.example/internal/present/format"
	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

// Result is how good the models of one name are on the node's own validation rows.
type Result struct {
	Model     string   `json:"model"`
	Metric    string   `json:"figure"`             // what was measured, such as accuracy
	Release   uint64   `json:"release"`            // version of the measured release
	Federated *float64 `json:"others,omitempty"`   // metric of that release
	Local     *float64 `json:"alone,omitempty"`    // metric of a model trained on these rows alone
	Personal  *float64 `json:"personal,omitempty"` // metric of the release as adapted to those rows
	// newest release that does worse here and is therefore not served
	Refused *RefusedRelease `json:"refused,omitempty"`
	// why the node's validation rows cannot evaluate the model's releases, with the fix
	NotEvaluated string `json:"unjudged,omitempty"`
}

func (w Result) isEmpty() bool {
	return w.Federated == nil && w.Refused == nil && w.NotEvaluated == ""
}

// RefusedRelease is a release that a node does not serve.
type RefusedRelease struct {
	Release uint64 `json:"release"` // its version
	Reason  string `json:"reason"`  // for the owner, with what would do
}

const resultsFile = "worth"

// savedResult is a Result with what the node needs to find out more.
type savedResult struct {
	Result
	Job             []byte `json:"job,omitempty"`     // spec of the job that trains the model
	TrainingDigest  string `json:"trained,omitempty"` // of the rows and settings behind Local
	TooLarge        bool   `json:"unkept,omitempty"`  // the model behind Local cannot be kept
	ComparedRelease uint64 `json:"done,omitempty"`    // release that was compared with Local
	ValidationRows  int    `json:"judged,omitempty"`  // at that comparison
	Largest         Size   `json:"largest,omitzero"`  // see Evaluator.Largest

	Basis        Basis `json:"basis,omitzero"` // of the release in use
	RefusedBasis Basis `json:"refused_basis,omitzero"`
}

// setNotEvaluated drops the metrics if there is a reason, because their rows no longer count.
func (w *savedResult) setNotEvaluated(why string) {
	w.NotEvaluated = why
	if why != "" {
		w.Federated, w.Local, w.Personal, w.TrainingDigest = nil, nil, nil, ""
	}
}

// isDone reports whether a release was compared with everything that the node can train.
func (w savedResult) isDone(release uint64) bool {
	return w.ComparedRelease == release && (w.Job == nil || w.TrainingDigest != "")
}

// results has a savedResult for each model, in a sealed file.
type results struct {
	file sealedfile.File

	mu      sync.Mutex // guards the field below
	byModel map[string]savedResult
}

// openResults reads the file. If it is damaged, the node measures again.
func openResults(dir string, box *seal.Box, log *slog.Logger) *results {
	w := &results{file: sealedfile.In(dir, resultsFile, box), byModel: map[string]savedResult{}}
	if err := w.file.ReadJSON(&w.byModel); err != nil {
		log.Warn("what is known about models on this node's rows is lost and measured again",
			"file", w.file.Path, "error", err)
		w.byModel = map[string]savedResult{}
		if errors.Is(err, seal.ErrSealed) && os.Remove(w.file.Path) == nil {
			sealedfile.RecordRepair(dir, resultsFile, "removed; the node measures its models again")
		}
	}
	return w
}

func (w *results) get(model string) savedResult {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.byModel[model]
}

// update changes and saves what is known about a model. It does so in memory even if the disk is
// full.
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

// String says it in a line, such as
// "questions: accuracy alone 0.871, with the others 0.904 (release 2)".
func (w Result) String() string {
	var parts []string
	if w.Local != nil {
		parts = append(parts, "alone "+format.Metric(*w.Local))
	}
	if w.Federated != nil && w.Personal != nil {
		parts = append(parts, fmt.Sprintf("shared %s, personal %s (release %d)",
			format.Metric(*w.Federated), format.Metric(*w.Personal), w.Release))
	} else if w.Federated != nil {
		parts = append(parts, fmt.Sprintf("with the others %s (release %d)",
			format.Metric(*w.Federated), w.Release))
	}
	return fmt.Sprintf("%s: %s %s", w.Model, w.Metric, strings.Join(parts, ", "))
}
