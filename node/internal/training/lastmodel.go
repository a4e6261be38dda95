package training

import (
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/job/family"
	"choir.example/internal/platform/memory"
	"choir.example/model"
)

// lastModel holds the most recent model of a job whose models grow, such as trees. The next round's
// file has the same metadata and fills a small part of the parameters, so both can be reused.
// Training never modifies the parameters of such a model. The zero value holds no model.
type lastModel struct {
	job         string // key of the job for which the model was validated
	description string // the metadata of its file
	model       model.Model
	used        []int // see family.Growing.Refill
}

// keep records a model that was decoded from the file and is valid for the job. It ignores large
// models, whose memory is freed after each task.
func (l *lastModel) keep(job string, file []byte, m *model.Model) {
	_, grows := family.Of(m.Network.Family()).(family.Growing)
	if !grows || m.External != nil || 4*len(m.Params) >= memory.LargeBytes {
		return
	}
	if f, err := safetensors.Read(file); err == nil {
		*l = lastModel{job: job, description: f.Metadata[safetensors.Key], model: *m}
	}
}

// reload returns the same model as model.DecodeAny, and overwrites the parameters of the previous
// one. It returns nil and drops its model for another job, other metadata or an invalid file.
func (l *lastModel) reload(job string, file []byte) *model.Model {
	last := *l
	*l = lastModel{}
	if last.model.Params == nil || last.job != job {
		return nil
	}
	f, err := safetensors.Read(file)
	if err != nil || f.Metadata[safetensors.Key] != last.description || f.CheckCanonical() != nil {
		return nil
	}
	growing := family.Of(last.model.Network.Family()).(family.Growing)
	if last.used, err = growing.Refill(last.model.Params, last.used, f.Tensors); err != nil {
		return nil
	}
	*l = last
	return &last.model
}
