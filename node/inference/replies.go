package inference

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/model/task"
)

// Replies are the owner's texts for the labels that models name. The text of the empty label is for
// answers that name none.
type Replies map[string]string

// warnUnusedReplies logs texts for labels that no served model names, such as misspelt ones.
func (s *Server) warnUnusedReplies() {
	var known []string
	for _, m := range s.models() {
		if label := m.model.Schema.LabelColumn(); label.Kind == schemas.Category {
			known = append(known, label.Categories...)
		}
	}
	for label := range s.deps.Replies {
		if label != "" && len(known) > 0 && !slices.Contains(known, label) {
			s.deps.Log.Warn("replies has a text for a label that no served model names", "label", label)
		}
	}
}

// add adds the output "reply" to an answer that names labels.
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
