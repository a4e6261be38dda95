package acceptance

import (
	"encoding/hex"
	"errors"
	"maps"
	"os"
	"sync"

	"choir.example/internal/sealedfile"
	"choir.example/model"
	"choir.example/node/store"
)

// A node keeps its local model so that it can evaluate the model on rows that arrive later. The
// model is never served. It is stored in the encrypted file alone-NAME.choir, where NAME is the
// hex-encoded model name. Destroying any row of the table also destroys the file's encryption key,
// because the model may have learnt from that row.
const (
	localModelPrefix = "alone-"
	// maxLocalModelBytes is the size of the largest local model that the node keeps after training.
	// The size is capped because these models are not counted towards the node's memory limit.
	maxLocalModelBytes = 16 << 20
)

// localModels stores the node's local models by name.
type localModels struct {
	dir string

	mu     sync.Mutex // mu guards byName and the local models' files on disk.
	byName map[string]localModel
}

type localModel struct {
	*model.Model
	// `source` is a snapshot of the table, taken when the model was trained or loaded. The snapshot
	// is already closed. It is kept only to detect whether rows have been erased since it was
	// taken.
	source *store.Snapshot
}

func (k *localModels) file(name string, source *store.Snapshot) (sealedfile.File, error) {
	box, err := source.Box(localModelPrefix)
	fileName := localModelPrefix + hex.EncodeToString([]byte(name)) + ".choir"
	return sealedfile.In(k.dir, fileName, box), err
}

// saveLocal replaces the stored local model with m. It returns false if the model was not kept and
// training it again would not help, for example because the model is too large.
func (e *Evaluator) saveLocal(name string, m *model.Model, source *store.Snapshot) bool {
	k := e.local
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.byName, name)
	file, err := k.file(name, source)
	_ = os.Remove(file.Path) // the file may not exist
	if m == nil || err != nil {
		return errors.Is(err, store.ErrErased)
	}
	bytes := 4 * int64(len(m.Params))
	// Do not keep a model that needs too much memory. The check against the memory budget uses
	// twice the model's size, because a predictor makes its own copy of the weights.
	if bytes > maxLocalModelBytes || e.Examples.Budget().IsLarge(2*bytes) {
		return false
	}
	m.Name, k.byName[name] = name, localModel{m, source}
	body, err := m.Encode()
	if err == nil {
		err = file.Write(body)
	}
	if err != nil {
		e.Log.Warn("cannot save the local model", "model", name, "error", err)
	}
	return true
}

// LocalModel returns the local model that corresponds to a release, or nil if there is none.
func (e *Evaluator) LocalModel(release *model.Model) *model.Model {
	name, k := release.Name, e.local
	k.mu.Lock()
	defer k.mu.Unlock()
	if r := e.results.get(name); !e.TrainLocal || r.TrainingDigest == "" || r.TooLarge {
		return nil
	}
	one, known := k.byName[name]
	if !known {
		one = k.load(name, e.TableOf(release))
		k.byName[name] = one
	}
	if one.Model == nil || one.source.Erased() {
		delete(k.byName, name)
		// The model is missing, or rows that it was trained on may have been erased. Clearing the
		// digest makes Run train it again.
		e.updateResult(name, func(w *savedResult) { w.TrainingDigest = "" })
		return nil
	}
	if one.Schema.Digest() != release.Schema.Digest() {
		return nil
	}
	return one.Model
}

// dropErased removes a local model from memory if rows of its table have been erased since the
// model was trained. It checks every local model, even if the node no longer serves a release of
// that model.
func (k *localModels) dropErased() {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.DeleteFunc(k.byName, func(_ string, one localModel) bool { return one.source.Erased() })
}

// load reads a local model from its file. The result's Model is nil if the file is damaged or its
// encryption key has been destroyed.
func (k *localModels) load(name string, table *store.Store) (one localModel) {
	if table == nil {
		return one
	}
	one.source = table.Snapshot()
	defer one.source.Close()
	if file, err := k.file(name, one.source); err == nil {
		body, _, _ := file.Read()
		one.Model, _ = model.Decode(body)
	}
	return one
}
