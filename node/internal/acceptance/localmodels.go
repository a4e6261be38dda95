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
// model is never served. It is stored in alone-NAME.choir, where NAME is the hex-encoded model
// name. The table destroys that file's encryption key whenever it destroys a row.
const (
	localModelPrefix = "alone-"
	// maxLocalModelBytes is the maximum size of a local model that is kept. Kept models do not
	// count towards the node's memory limit.
	maxLocalModelBytes = 16 << 20
)

// localModels stores the node's local models by name.
type localModels struct {
	dir string

	mu     sync.Mutex // guards the field below, and the files
	byName map[string]localModel
}

type localModel struct {
	*model.Model
	source *store.Snapshot // closed snapshot, used to detect erasures since training
}

func (k *localModels) file(name string, source *store.Snapshot) (sealedfile.File, error) {
	box, err := source.Box(localModelPrefix)
	fileName := localModelPrefix + hex.EncodeToString([]byte(name)) + ".choir"
	return sealedfile.In(k.dir, fileName, box), err
}

// saveLocal replaces the stored local model. It returns false if the model cannot be kept for a
// reason that retraining would not fix, for example because it is too large.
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
	// The size is doubled to allow for the predictor's copy of the weights.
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
		e.updateResult(name, func(w *savedResult) { w.TrainingDigest = "" }) // triggers retraining
		return nil
	}
	if one.Schema.Digest() != release.Schema.Digest() {
		return nil
	}
	return one.Model
}

// dropErased removes from memory every local model whose table has had rows erased, including
// models that no longer have a served release.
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
