package predictor

import (
	"fmt"

	"choir.example/model/task"
)

// Names of the lists of items in a request.
const (
	Exclude    = "exclude"
	Candidates = "candidates"
)

// filter reads a question's lists of items. Unknown items are never an error, not even with
// "unseen: refuse": a shop's stock is often newer than its model, which cannot offer them anyway.
func (r *Release) filter(q Request, w *Warnings) (f task.Filter, err error) {
	if f.Exclude, err = r.items(Exclude, q.Exclude, w); err != nil {
		return f, err
	}
	f.Candidates, err = r.items(Candidates, q.Candidates, w)
	return f, err
}

// items returns the ids in a list; nil if there is no list.
func (r *Release) items(parameter string, list any, w *Warnings) ([]int32, error) {
	if list == nil {
		return nil, nil
	}
	if r.catalogue == nil {
		w.AddNote(fmt.Sprintf("parameter %s: the model is no recommender; ignored", parameter))
		return nil, nil
	}
	ids, unknown, err := r.catalogue.Find(list)
	if err != nil {
		return nil, fmt.Errorf("parameter %s: %w", parameter, err)
	}
	if len(unknown) > 0 {
		line := fmt.Sprintf("parameter %s: %.40q is not an item of the model; it is never offered",
			parameter, unknown[0])
		if len(unknown) > 1 {
			line += fmt.Sprintf(" (%d such items)", len(unknown))
		}
		w.AddNote(line)
	}
	return ids, nil
}
