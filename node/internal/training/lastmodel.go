package training

import (
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/job/family"
	"choir.example/internal/platform/memory"
	"choir.example/model"
)

// lastModel holds the most recent model of a job. The next round's file has the same metadata,
// which need not be parsed again. If models grow, as trees do, that file also fills only a small
// part of the parameters, and training never modifies them. Only then are the parameters kept too.
// The zero value holds no model.
type lastModel struct {
	job         string // key of the job for which the model was validated
	description string // the metadata of its file
	model       model.Model
	used        []int // see family.Growing.Refill
}

// keep records a model that was decoded from the file and is valid for the job. It ignores large
// models, whose memory is freed after each task.
func (l *lastModel) keep(job string, file []byte, m *model.Model) {
	if m.External != nil || 4*len(m.Params) >= memory.LargeBytes {
		return
	}
	f, err := safetensors.Read(file)
	if err != nil {
		return
	}
	*l = lastModel{job: job, description: f.Metadata[safetensors.Key], model: *m}
	if _, grows := family.Of(m.Network.Family()).(family.Growing); !grows {
		l.model.Params = nil
	}
}

// reload returns the same model as model.DecodeAny, and may overwrite the previous one's
// parameters. For another job, other metadata or an invalid file, it drops its model and returns
// nil.
func (l *lastModel) reload(job string, file []byte) *model.Model {
	last := *l
	*l = lastModel{}
	if last.model.Network == nil || last.job != job {
		return nil
	}
	f, err := safetensors.Read(file)
	if err != nil || f.Metadata[safetensors.Key] != last.description {
		return nil
	}
	m := &last.model
	if growing, grows := family.Of(m.Network.Family()).(family.Growing); !grows {
		m, err = m.WithParams(file)
	} else if err = f.CheckCanonical(); err == nil {
		last.used, err = growing.Refill(m.Params, last.used, f.Tensors)
	}
	if err != nil {
		return nil
	}
	*l = last
	return m
}
