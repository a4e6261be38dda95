package rounds

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/platform/pause"
	"choir.example/internal/state"
	"choir.example/model"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Before protocol version 4, the audit log recorded the digest of each model file but not the
// digest of its weights. Coordinators backfill the weights digests for the files that they still
// have. A copy of a deleted file can still be recognised: if the copy is re-encoded with the old
// metadata, its digest matches the file digest in the log.

const (
	maxWeightsPerCommand = 256 // maximum number of files in one command
	// A command that an older coordinator created may be applied after the upgrade, and may add a
	// model file without a weights digest. BackfillWeights therefore scans the log again after
	// lateCommandGrace.
	lateCommandGrace = time.Minute
)

// BackfillWeights records the weights digests of older model files in the audit log. The leader
// calls it once the floor is adopted. It retries until it has read every file that should still
// exist.
func (rs *Rounds) BackfillWeights(ctx context.Context) {
	for wait := lateCommandGrace; ctx.Err() == nil; wait = min(4*wait, 24*time.Hour) {
		err := rs.backfillWeights(ctx)
		if err == nil && wait > lateCommandGrace {
			return
		}
		if err != nil && ctx.Err() == nil {
			rs.Config.Log.Warn("cannot yet record the weights digests of all older models", "error", err)
		}
		pause.For(ctx, wait)
	}
}

func (rs *Rounds) backfillWeights(ctx context.Context) (failed error) {
	s := rs.Replica.State()
	older, kept := legacyFiles(s), keptModels(s)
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
		for _, id := range matchingFiles(s, *m, older) {
			found = append(found, &choirv1.FileWeights{Blob: id[:], Weights: f.Weights})
			delete(older, id)
		}
	}
	return errors.Join(failed, rs.recordWeights(ctx, found))
}

func (rs *Rounds) recordWeights(ctx context.Context, all []*choirv1.FileWeights) error {
	for files := range slices.Chunk(all, maxWeightsPerCommand) {
		cmd := &choirv1.Command_RecordWeights{RecordWeights: &choirv1.Weights{Files: files}}
		err := rs.Commit(ctx, &choirv1.Command{Body: cmd},
			func(s *state.State) bool { return !s.WeightsOf([32]byte(files[0].Blob)).IsZero() })
		if err != nil {
			return err
		}
	}
	return nil
}

// matchLegacyFiles checks whether an uploaded model is a copy of a model file from before protocol
// version 4. The audit log has no weights digest for such old files, so matchLegacyFiles records
// one for each file that matches. It returns the recall order that covers the model's weights, or
// nil if there is none.
func (rs *Rounds) matchLegacyFiles(
	ctx context.Context, m *model.Model, file []byte,
) (*audit.Order, error) {
	weights, err := weightsDigest(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return nil, err
	}
	s := rs.Replica.State()
	older, recall := legacyFiles(s), s.RecallOfWeights(weights)
	var found []*choirv1.FileWeights
	for _, id := range matchingFiles(s, *m, older) {
		found = append(found, &choirv1.FileWeights{Blob: id[:], Weights: weights[:]})
		if recall == nil {
			recall = s.RecallOf(id)
		}
	}
	return recall, rs.recordWeights(ctx, found)
}

// legacyFile is a model file whose weights digest is not in the audit log.
type legacyFile struct {
	job    string
	pushed bool // the file was uploaded by an operator
}

// legacyFiles scans the whole audit log for model files that have no weights digest. It covers the
// models of training rounds, files uploaded by operators, and published variants.
func legacyFiles(s *state.State) map[state.Digest]legacyFile {
	kinds := []audit.Kind{audit.KindRoundClosed, audit.KindStartModel, audit.KindReleased,
		audit.KindWeights}
	files, known := map[state.Digest]legacyFile{}, map[state.Digest]bool{{}: true}
	add := func(id state.Digest, f legacyFile) {
		if _, listed := files[id]; !listed && !known[id] {
			files[id] = f
		}
	}
	for i := range s.Log.Size() {
		raw := s.Log.Record(i)
		// Read the audit record's kind without decoding the whole record. A record starts with its
		// version and its kind, which take one byte each.
		if !slices.Contains(kinds, audit.Kind(raw[1])) {
			continue
		}
		record, _ := audit.Decode(raw) // cannot fail: state.Apply encoded the record
		switch r := record.(type) {
		case *audit.RoundClosed:
			if r.Round > 0 {
				add(r.Model, legacyFile{job: r.Job})
			}
		case *audit.StartModel:
			if r.Model == "" {
				add(r.Blob, legacyFile{job: r.Job, pushed: true})
			}
		case *audit.Released:
			for _, v := range r.Variants {
				if v.Published {
					add(v.Blob, legacyFile{job: r.Job})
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

// keptModels returns the model files that should still exist on at least one coordinator.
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

// modelMetadata holds the fields that a job writes into a model file in addition to the trained
// parameters.
type modelMetadata struct {
	name, unseen string
	thresholds   model.Thresholds
	job          string // name of the job; set only for the models of external trainers
}

// matchingFiles finds the model files in the map `older` that have the same weights as model m, and
// returns their digests. The files cannot be compared directly, because they may have been deleted.
// Instead, m is encoded with each plausible combination of metadata and variant name. A file
// matches if it has the same digest as one of these encodings.
func matchingFiles(
	s *state.State, m model.Model, older map[state.Digest]legacyFile,
) (ids []state.Digest) {
	if m.External != nil {
		m.External = new(*m.External)
	}
	for c := range candidateMetadata(s, &m, older) {
		m.Name, m.Unseen, m.Thresholds = c.name, c.unseen, c.thresholds
		if m.External != nil {
			m.External.Job = c.job
		}
		for _, m.Variant = range []string{model.VariantFloat32, model.VariantStudent} {
			// Encode fails if the guessed metadata is invalid for this model. That guess is then
			// skipped.
			file, err := m.Encode()
			id := state.Digest(blob.ID(file))
			if _, ok := older[id]; ok && err == nil && !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// candidateMetadata guesses what metadata the given model files contained. Each guess comes from
// the settings of the job that produced the file. If that job has been deleted, there are two
// guesses instead: the settings of model m, and empty settings.
func candidateMetadata(
	s *state.State, m *model.Model, older map[state.Digest]legacyFile,
) map[modelMetadata]bool {
	names, all := map[string]string{}, map[modelMetadata]bool{}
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
		tries := []modelMetadata{{name: name}, {name: name, unseen: m.Unseen, thresholds: m.Thresholds}}
		if j := s.Jobs[job]; j != nil {
			spec := j.MustSpec()
			tries = []modelMetadata{{name: spec.Model, unseen: spec.Unseen,
				thresholds: model.Thresholds{Alert: spec.Alert, Unsure: spec.Unsure}}}
		}
		for _, c := range tries {
			// A model without a schema stores no name or thresholds, so the only guess is empty
			// metadata.
			if m.Schema == nil {
				c = modelMetadata{}
			}
			if m.External != nil {
				c.job = job
			}
			all[c] = true
		}
	}
	return all
}
