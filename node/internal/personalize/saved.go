package personalize

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"choir.example/internal/platform/shred"
	"choir.example/internal/predict/personal"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/inference"
	"choir.example/node/store"
)

// A personal model is saved in personal-NAME.choir, where NAME is the hex-encoded model name. The
// file is encrypted with a key that belongs to the model's table, and the table destroys that key
// whenever it destroys a row. Every copy of the file therefore becomes unreadable when a customer
// is erased, an import is deleted or the table is dropped. This is true even if the node is stopped
// at the time.
const (
	filePrefix = "personal-"
	fileSuffix = ".choir"
)

// savedModel is the content of a personal model's file.
type savedModel struct {
	Release inference.ModelInUse
	// Model is nil if no personal model could be trained. The node then serves the federated model
	// and writes no file.
	Model  *personal.Model
	Time   time.Time // when the training rows were read
	Rows   int       // number of rows that the model was trained on
	Stored int       // number of training and validation rows when the table was read
}

func fileName(model string) string {
	return filePrefix + hex.EncodeToString([]byte(model)) + fileSuffix
}

func (a *Adapter) file(model string, source *store.Snapshot) (sealedfile.File, error) {
	box, err := source.Box(filePrefix)
	return sealedfile.In(a.Dir, fileName(model), box), err
}

// Load loads the saved personal models of the releases in use. It destroys the saved personal
// models of all other releases.
func (a *Adapter) Load() {
	if a.Server != nil {
		for _, used := range a.Server.InUse() {
			a.load(used)
		}
	}
	_ = a.Prune() // Prune has already logged any error
}

// load loads the saved personal model of one release. It skips the file if the file is damaged or
// its encryption key was destroyed. The model is then retrained.
func (a *Adapter) load(used inference.ModelInUse) {
	a.mu.Lock()
	defer a.mu.Unlock()
	release, _ := a.Server.Model(used.Name)
	if release == nil || !a.wants(release, used.Version) || a.suspended > 0 {
		return
	}
	e := &entry{release: release, table: a.Evaluator.TableOf(release), loaded: true}
	if e.table == nil {
		return
	}
	e.source = e.table.Snapshot()
	defer e.source.Close()
	file, err := a.file(used.Name, e.source)
	if err == nil && file.ReadJSON(&e.savedModel) == nil && e.Release == used && e.Model != nil {
		e.outdated = e.Model.Upgrade(release)
		a.put(e)
	}
}

// save writes the personal model in e to its file. If e has no model, save destroys any earlier
// file instead. The caller must hold a.mu.
func (a *Adapter) save(e *entry) error {
	if e.Model == nil {
		return a.destroyOthers(*a.entries.Load())
	}
	file, err := a.file(e.release.Name, e.source)
	if err != nil {
		return err
	}
	return file.WriteJSON(e.savedModel)
}

// destroyOthers destroys all personal model files, except those of the models in `entries` and
// the spared ones.
func (a *Adapter) destroyOthers(entries map[string]*entry, spared ...string) (err error) {
	kept := map[string]bool{}
	for name, e := range entries {
		kept[fileName(name)] = e.Model != nil
	}
	for _, name := range a.savedFiles() {
		if !kept[name] && !slices.Contains(spared, name) {
			err = errors.Join(err, shred.File(filepath.Join(a.Dir, name)))
		}
	}
	return err
}

func (a *Adapter) savedFiles() []string {
	// Glob fails only for a malformed pattern
	names, _ := fs.Glob(os.DirFS(a.Dir), filePrefix+"*"+fileSuffix)
	return names
}
