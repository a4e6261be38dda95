package node

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

// Worth says what the federation is worth to a node: how good models are on the node's own
// validation rows. It never leaves the machine.
type Worth struct {
	Model   string   `json:"model"`            // name of the model
	Figure  string   `json:"figure"`           // what was measured, such as accuracy
	Release uint64   `json:"release"`          // version of the measured release
	Others  *float64 `json:"others,omitempty"` // figure of that release, trained with the others
	// figure of a model that was trained on this node's rows alone
	Alone *float64 `json:"alone,omitempty"`
	// newest release that does worse here and is therefore not served
	Refused *RefusedRelease `json:"refused,omitempty"`
}

// RefusedRelease is a release that a node does not serve.
type RefusedRelease struct {
	Release uint64 `json:"release"` // its version
	Reason  string `json:"reason"`  // for the owner, with what would do
}

const worthFile = "worth"

// savedWorth is a Worth with what the node needs to find out more.
type savedWorth struct {
	Worth
	Job     []byte `json:"job,omitempty"`     // specification of the job that trains the model
	Trained string `json:"trained,omitempty"` // digest of the rows and settings behind Alone
	Done    uint64 `json:"done,omitempty"`    // release that was compared with Alone
}

// isDone reports whether a release was compared with everything that the node can train.
func (w savedWorth) isDone(release uint64) bool {
	return w.Done == release && (w.Job == nil || w.Trained != "")
}

// worths has a savedWorth for each model, in a sealed file.
type worths struct {
	file sealedfile.File

	mu      sync.Mutex // guards the field below
	byModel map[string]savedWorth
}

// openWorths reads the file. If it is damaged, the node measures again.
func openWorths(dir string, box *seal.Box, log *slog.Logger) *worths {
	w := &worths{file: sealedfile.In(dir, worthFile, box), byModel: map[string]savedWorth{}}
	if err := w.file.ReadJSON(&w.byModel); err != nil {
		log.Warn("what is known about models on this node's rows is lost and measured again",
			"file", w.file.Path, "error", err)
		w.byModel = map[string]savedWorth{}
	}
	return w
}

func (w *worths) of(model string) savedWorth {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.byModel[model]
}

// change changes and saves what is known about a model. It does so in memory even if the disk is
// full.
func (w *worths) change(model string, how func(*savedWorth)) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	one := w.byModel[model]
	one.Model = model
	how(&one)
	w.byModel[model] = one
	return w.file.WriteJSON(w.byModel)
}

// all returns what is known about models that were measured or refused, sorted by name.
func (w *worths) all() (all []Worth) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for one := range maps.Values(w.byModel) {
		if one.Others != nil || one.Refused != nil {
			all = append(all, one.Worth)
		}
	}
	slices.SortStableFunc(all, func(a, b Worth) int { return cmp.Compare(a.Model, b.Model) })
	return all
}

// String says it in a line, such as "questions: accuracy alone .871, with the others .904 (release 2)".
func (w Worth) String() string {
	var parts []string
	if w.Alone != nil {
		parts = append(parts, "alone "+short(*w.Alone))
	}
	if w.Others != nil {
		parts = append(parts, fmt.Sprintf("with the others %s (release %d)", short(*w.Others), w.Release))
	}
	return fmt.Sprintf("%s: %s %s", w.Model, w.Figure, strings.Join(parts, ", "))
}

// short returns a figure with three digits, such as .904.
func short(value float64) string { return strings.TrimPrefix(fmt.Sprintf("%.3f", value), "0") }
