package job

import (
	"cmp"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// ForPush returns a job that trains for 0 rounds and only releases an existing model and its
// variants. Both `choir model push` and `choir model compress` use it. Zero values of `student` and
// `studentEpochs` select the defaults. The caller must set Name and Model in the result.
func ForPush(
	m *model.Model, prune setting.Percent, student model.Architecture, studentEpochs uint32,
) Description {
	d, network := Defaults(), m.Network.Spec()
	d.Rounds, d.Prune, d.GateAnswers = 0, prune, new(true)
	d.Student, d.StudentEpochs = student, cmp.Or(studentEpochs, d.StudentEpochs)
	d.Architecture = model.Architecture{Layers: network.Layers, Loss: network.Loss}
	if inputs := m.Schema.Inputs(); inputs != schemas.InputsStandard {
		d.Inputs = inputs
	}
	d.Unseen, d.Alert, d.Unsure = m.Unseen, m.Alert, m.Unsure
	if m.Problem().UsesLog() { // as in a job, each node adds its own counts
		d.Personalise = new(true)
	}
	return d
}
