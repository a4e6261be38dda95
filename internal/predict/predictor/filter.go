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

// FilterOf parses a request's lists of excluded and candidate items. An unknown item only causes a
// warning, even if the model has the setting "unseen: refuse". A shop often has items that are
// newer than its model, and the model cannot recommend them anyway. c is nil unless the model is a
// recommender.
func FilterOf(c *task.Catalogue, q Request, w *Warnings) (f task.Filter, err error) {
	if f.Exclude, err = findItems(c, Exclude, q.Exclude, w); err != nil {
		return f, err
	}
	f.Candidates, err = findItems(c, Candidates, q.Candidates, w)
	return f, err
}

// findItems returns the ids of the items in list. It returns nil if list is nil.
func findItems(c *task.Catalogue, parameter string, list any, w *Warnings) ([]int32, error) {
	if list == nil {
		return nil, nil
	}
	if c == nil {
		w.AddNote(fmt.Sprintf("parameter %s: ignored because the model is not a recommender", parameter))
		return nil, nil
	}
	ids, unknown, err := c.Find(list)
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
