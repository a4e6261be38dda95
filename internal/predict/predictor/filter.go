package predictor

import (
	"fmt"

	"choir.example/model/task"
)

// Names of the request parameters that hold lists of items.
const (
	Exclude    = "exclude"
	Candidates = "candidates"
)

// filter parses a request's lists of excluded and candidate items. An unknown item only causes a
// warning, even if the model has the setting "unseen: refuse". A shop often has items that are
// newer than its model, and the model cannot recommend them anyway.
func (r *Release) filter(q Request, w *Warnings) (f task.Filter, err error) {
	if f.Exclude, err = r.items(Exclude, q.Exclude, w); err != nil {
		return f, err
	}
	f.Candidates, err = r.items(Candidates, q.Candidates, w)
	return f, err
}

// items returns the ids of the items in list. It returns nil if list is nil.
func (r *Release) items(parameter string, list any, w *Warnings) ([]int32, error) {
	if list == nil {
		return nil, nil
	}
	if r.catalogue == nil {
		w.AddNote(fmt.Sprintf("parameter %s: ignored because the model is not a recommender", parameter))
		return nil, nil
	}
	ids, unknown, err := r.catalogue.Find(list)
	if err != nil {
		return nil, fmt.Errorf("parameter %s: %w", parameter, err)
	}
	if len(unknown) > 0 {
		line := fmt.Sprintf("parameter %s: %.40q is not a known item, so the model never recommends it",
			parameter, unknown[0])
		if len(unknown) > 1 {
			line += fmt.Sprintf(" (%d unknown items in total)", len(unknown))
		}
		w.AddNote(line)
	}
	return ids, nil
}
