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

// The model that a node has trained alone is kept, so that later rows can judge it. It answers
// nobody. Its file is alone-NAME.choir, where NAME is in hexadecimal digits, and the table destroys
// that file's key with any row.
const (
	localModelPrefix = "alone-"
	// maxLocalModelBytes is the size of the largest such model in bytes. It does not count against
	// memory.
	maxLocalModelBytes = 16 << 20
)

// localModels has the models that were trained alone, by name.
type localModels struct {
	dir string

	mu     sync.Mutex // guards the field below, and the files
	byName map[string]localModel
}

type localModel struct {
	*model.Model
	source *store.Snapshot // closed; it tells whether rows were erased since
}

func (k *localModels) file(name string, source *store.Snapshot) (sealedfile.File, error) {
	box, err := source.Box(localModelPrefix)
	fileName := localModelPrefix + hex.EncodeToString([]byte(name)) + ".choir"
	return sealedfile.In(k.dir, fileName, box), err
}

// saveLocal replaces the model that was trained alone. It reports false if such a model cannot be
// kept, so that another training would not help.
func (e *Evaluator) saveLocal(name string, m *model.Model, source *store.Snapshot) bool {
	k := e.local
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.byName, name)
	file, err := k.file(name, source)
	_ = os.Remove(file.Path) // there may be none
	if m == nil || err != nil {
		return errors.Is(err, store.ErrErased)
	}
	bytes := 4 * int64(len(m.Params))
	if bytes > maxLocalModelBytes || e.Examples.Budget().IsLarge(2*bytes) { // with its predictor
		return false
	}
	m.Name, k.byName[name] = name, localModel{m, source}
	body, err := m.Encode()
	if err == nil {
		err = file.Write(body)
	}
	if err != nil {
		e.Log.Warn("the model trained alone is not saved", "model", name, "error", err)
	}
	return true
}

// LocalModel returns the model that the node has trained alone beside a release, or nil.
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
		e.updateResult(name, func(w *savedResult) { w.TrainingDigest = "" }) // it is trained again
		return nil
	}
	if one.Schema.Digest() != release.Schema.Digest() {
		return nil
	}
	return one.Model
}

// dropErased forgets the models whose rows were erased, also where no release is served any more.
func (k *localModels) dropErased() {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.DeleteFunc(k.byName, func(_ string, one localModel) bool { return one.source.Erased() })
}

// load returns no model if the file is damaged, or its key is gone.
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
