package rounds

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"choir.example/coordinator/state"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/platform/pause"
	"choir.example/internal/protocol"
	"choir.example/model"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Before protocol V4 the log named model files without their weights. Coordinators add those of the
// files that they still have. A file that is gone is recognised in a copy of it: under its old
// name, the copy has the digest that the log holds.

const (
	weightsAtOnce = 256 // files in one command
	// A command that was made just before protocol V4 came into force may be applied this much later.
	lateCommands = time.Minute
)

// RecordOlderWeights adds the weights of older model files to the log. The leader calls it once
// protocol V4 is in force. It returns when it has read all files that it should have.
func (rs *Rounds) RecordOlderWeights(ctx context.Context) {
	for wait := lateCommands; ctx.Err() == nil; wait = min(4*wait, 24*time.Hour) {
		err := rs.recordOlderWeights(ctx)
		if err == nil && wait > lateCommands {
			return
		}
		if err != nil && ctx.Err() == nil {
			rs.Config.Log.Warn("the weights of older models are not all recorded yet", "error", err)
		}
		pause.For(ctx, wait)
	}
}

func (rs *Rounds) recordOlderWeights(ctx context.Context) (failed error) {
	s := rs.Replica.State()
	older, kept := olderFiles(s), keptModels(s)
	var found, pushed []*choirv1.FileWeights
	for _, id := range slices.SortedFunc(maps.Keys(older),
		func(a, b state.Digest) int { return bytes.Compare(a[:], b[:]) }) {
		if !kept[id] && !rs.blobs.Has(id) {
			continue
		}
		weights, err := rs.storedWeights(ctx, id)
		if err != nil {
			failed = err
			continue
		}
		found = append(found, &choirv1.FileWeights{Blob: id[:], Weights: weights[:]})
		if older[id].pushed {
			pushed = append(pushed, found[len(found)-1])
		}
		delete(older, id)
	}
	for _, f := range pushed {
		if len(older) == 0 {
			break
		}
		m, err := rs.LoadModel(ctx, state.Digest(f.Blob))
		if err != nil {
			failed = err
			continue
		}
		for _, id := range originals(s, *m, older) {
			found = append(found, &choirv1.FileWeights{Blob: id[:], Weights: f.Weights})
			delete(older, id)
		}
	}
	return errors.Join(failed, rs.recordWeights(ctx, found))
}

func (rs *Rounds) recordWeights(ctx context.Context, all []*choirv1.FileWeights) error {
	for files := range slices.Chunk(all, weightsAtOnce) {
		cmd := &choirv1.Command_RecordWeights{RecordWeights: &choirv1.Weights{Files: files}}
		err := rs.Commit(ctx, &choirv1.Command{Body: cmd},
			func(s *state.State) bool { return !s.WeightsOf([32]byte(files[0].Blob)).IsZero() })
		if err != nil {
			return err
		}
	}
	return nil
}

// recognise records which older files an operator's file is a copy of. It returns the order that
// recalled the file's weights, nil if none did.
func (rs *Rounds) recognise(
	ctx context.Context, m *model.Model, file []byte,
) (*audit.Order, error) {
	weights, err := weightsDigest(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return nil, err
	}
	s := rs.Replica.State()
	older, recall := olderFiles(s), s.RecallOfWeights(weights)
	if !protocol.WeightDigests.In(s.Speaks()) {
		// the log takes no weights yet, so only recalls matter
		maps.DeleteFunc(older, func(id state.Digest, _ olderFile) bool { return s.RecallOf(id) == nil })
	}
	var found []*choirv1.FileWeights
	for _, id := range originals(s, *m, older) {
		found = append(found, &choirv1.FileWeights{Blob: id[:], Weights: weights[:]})
		if recall == nil {
			recall = s.RecallOf(id)
		}
	}
	if !protocol.WeightDigests.In(s.Speaks()) {
		return recall, nil
	}
	return recall, rs.recordWeights(ctx, found)
}

// olderFile is a model file whose weights the log lacks.
type olderFile struct {
	job    string
	pushed bool // an operator gave it
}

// olderFiles looks through the whole log for models of training rounds, operators' files and
// published variants without their weights.
func olderFiles(s *state.State) map[state.Digest]olderFile {
	kinds := []audit.Kind{audit.KindRoundClosed, audit.KindStartModel, audit.KindReleased,
		audit.KindWeights}
	files, known := map[state.Digest]olderFile{}, map[state.Digest]bool{{}: true}
	add := func(id state.Digest, f olderFile) {
		if _, listed := files[id]; !listed && !known[id] {
			files[id] = f
		}
	}
	for i := range s.Log.Size() {
		raw := s.Log.Record(i)
		if !slices.Contains(kinds, audit.Kind(raw[1])) { // follows the version; both are below 128
			continue
		}
		record, _ := audit.Decode(raw) // Apply has encoded it
		switch r := record.(type) {
		case *audit.RoundClosed:
			if r.Round > 0 {
				add(r.Model, olderFile{job: r.Job})
			}
		case *audit.StartModel:
			if r.Model == "" {
				add(r.Blob, olderFile{job: r.Job, pushed: true})
			}
		case *audit.Released:
			for _, v := range r.Variants {
				if v.Published {
					add(v.Blob, olderFile{job: r.Job})
				}
			}
		case *audit.Weights:
			for _, f := range r.Files {
				known[f.Blob] = true
				delete(files, f.Blob)
			}
		}
	}
	return files
}

// keptModels returns the model files that some coordinator should have.
func keptModels(s *state.State) map[state.Digest]bool {
	kept := map[state.Digest]bool{}
	for _, j := range s.Jobs {
		for _, id := range j.Models() {
			kept[id] = true
		}
	}
	for _, releases := range s.Releases {
		for _, r := range releases {
			for _, id := range r.Blobs() {
				kept[id] = kept[id] || !r.Deleted
			}
		}
	}
	for id := range s.Orders.RecalledBlobs() {
		delete(kept, id)
	}
	return kept
}

// caption is what a job writes into a model file, beside what it has learnt.
type caption struct {
	name, unseen string
	thresholds   model.Thresholds
	job          string // only in a trainer's model
}

// originals returns those older files that differ from a model only by their caption and the name
// of their variant.
func originals(
	s *state.State, m model.Model, older map[state.Digest]olderFile,
) (ids []state.Digest) {
	if m.External != nil {
		m.External = new(*m.External)
	}
	for c := range captions(s, &m, older) {
		m.Name, m.Unseen, m.Thresholds = c.name, c.unseen, c.thresholds
		if m.External != nil {
			m.External.Job = c.job
		}
		for _, m.Variant = range []string{model.VariantFloat32, model.VariantStudent} {
			file, err := m.Encode() // fails if the caption does not fit the model
			id := state.Digest(blob.ID(file))
			if _, ok := older[id]; ok && err == nil && !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// captions returns what the jobs of older files may have written into a model. The settings of a
// deleted job are gone, so the model's own, and none, stand in for them.
func captions(s *state.State, m *model.Model, older map[state.Digest]olderFile) map[caption]bool {
	names, all := map[string]string{}, map[caption]bool{}
	for _, f := range older {
		names[f.job] = m.Name
	}
	for name, releases := range s.Releases {
		for _, r := range releases {
			if _, ok := names[r.Job]; ok {
				names[r.Job] = name
			}
		}
	}
	for job, name := range names {
		tries := []caption{{name: name}, {name: name, unseen: m.Unseen, thresholds: m.Thresholds}}
		if j := s.Jobs[job]; j != nil {
			spec := j.MustSpec()
			tries = []caption{{name: spec.Model, unseen: spec.Unseen,
				thresholds: model.Thresholds{Alert: spec.Alert, Unsure: spec.Unsure}}}
		}
		for _, c := range tries {
			if m.Schema == nil { // such a file has no name
				c = caption{}
			}
			if m.External != nil {
				c.job = job
			}
			all[c] = true
		}
	}
	return all
}
