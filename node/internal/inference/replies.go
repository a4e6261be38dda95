package inference

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/model/task"
)

// Replies maps predicted labels to reply texts that the node owner has configured. The entry for
// the empty label is used when the model predicts no label.
type Replies map[string]string

// warnUnusedReplies logs a warning for each configured reply whose label is not predicted by any
// served model, for example because of a typo.
func (s *Server) warnUnusedReplies() {
	var known []string
	for _, m := range s.models() {
		if label := m.model.Schema.LabelColumn(); label.Kind == schemas.Category {
			known = append(known, label.Categories...)
		}
	}
	for label := range s.deps.Replies {
		if label != "" && len(known) > 0 && !slices.Contains(known, label) {
			s.deps.Log.Warn("the replies setting has an entry for a label that no served model predicts",
				"label", label)
		}
	}
}

// add appends an output named "reply" to a prediction. For each row, that output holds the text
// that the node owner has configured for the predicted label. If the prediction has no labels as
// text, it is returned unchanged.
func (r Replies) add(answer []task.Tensor) []task.Tensor {
	if len(r) == 0 {
		return answer
	}
	for _, t := range answer {
		if t.Texts == nil || t.Name == predictor.Reasons {
			continue
		}
		reply := task.Tensor{Name: "reply", Texts: make([]string, len(t.Texts))}
		for i, label := range t.Texts {
			reply.Texts[i] = r[label]
		}
		return append(answer, reply)
	}
	return answer
}
