package jobfile

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/readers"
	"choir.example/internal/job"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/protocol"
	"choir.example/internal/rpc"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// Pushed is a model that was trained elsewhere, and how to release it.
type Pushed struct {
	Model      *model.Model
	Name       string         // under which it is released
	Canary     cli.Percent    // share of the nodes that get it first
	Prune      cli.Percent    // share of the weights that pruned-int8 drops; 0: no such variant
	Validation string         // file of rows to measure variants on; empty: nodes measure them
	Format     readers.Format // of that file
	CSV        readers.CSV
	Masks      mechanism.Masks // of the nodes' measurements

	Student       model.Architecture // zero for the usual one
	StudentEpochs uint32             // 0 for the usual number
	Public        string             // file of rows that the student learns from; may be empty
	// without such a file, the student may take some of the validation rows
	WantsStudent bool
	Stderr       io.Writer // gets notes about the student's rows

	olderProtocol bool // the coordinators have not agreed on protocol 4; see NegotiateGates
}

// maxSetBytes returns the largest size of the push's sets in bytes. Images travel beside the job,
// where as many as coordinators take fit without a loss.
func (p *Pushed) maxSetBytes() int {
	if p.Model.Schema.ImageInput() != "" && !p.olderProtocol {
		return rpc.MaxPushedSets
	}
	return maxSetBytes(p.Model.Schema.Encode())
}

// Job returns a job of no rounds that releases the model, and the model's file. The same push
// always has the same job name. Other settings are those of a job's file that leaves them out.
func (p *Pushed) Job() (req *choirv1.SubmitJobRequest, file []byte, err error) {
	if file, err = p.Model.Encode(); err != nil {
		return nil, nil, err
	}
	j := job.ForPush(p.Model, p.Prune, p.Student, p.StudentEpochs)
	j.Model, j.Canary, j.GateAnswers = p.Name, p.Canary, new(!p.olderProtocol)
	req = &choirv1.SubmitJobRequest{FitDuration: true}
	masks := "" // part of the name, so that a plain push that waits can be made again
	if m := p.Masks; m.On {
		j.Privacy.Updates, j.Privacy.HideAmong = mechanism.Masked, m.HideAmong
		j.Privacy.Colluders = cmp.Or(mechanism.Colluders(m.Colluders), mechanism.NoColluders)
		j.MinimumCohort = max(j.MinimumCohort, uint32(m.LeastSum()), mechanism.MinGroup)
		masks = fmt.Sprintf(" masked %d %d", m.HideAmong, m.Colluders)
	}
	if p.Validation != "" {
		req.Validation, err = readSet(p.Validation, p.Model.Schema, p.Format, p.CSV, p.maxSetBytes())
		if err != nil {
			return nil, nil, err
		}
	}
	if err := p.readPublic(req); err != nil {
		return nil, nil, err
	}
	j.Name = fmt.Sprintf("push-%.6x", sha256.Sum256(fmt.Appendf(file, "%q %d %s%s%s", p.Name, p.Prune,
		req.Validation, masks, p.studentSuffix(req.Public))))
	if req.Spec, err = j.Spec(p.Model.Schema); err != nil {
		return nil, nil, err
	}
	req.Spec.Protocol = max(req.Spec.Protocol, requiredProtocol(req.Spec))
	if req.Spec.Protocol == protocol.Oldest {
		req.Spec.Protocol = 0
	}
	return req, file, nil
}

// studentSuffix is the part of a job's name that tells students apart; empty for the usual one.
func (p *Pushed) studentSuffix(public []byte) []byte {
	student, _ := json.Marshal(p.Student) // plain numbers and texts
	if string(student) == "{}" && p.StudentEpochs == 0 && public == nil {
		return nil
	}
	return fmt.Appendf(student, " %d %s", p.StudentEpochs, public)
}
