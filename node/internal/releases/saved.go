package releases

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/sealedfile"
	"choir.example/model"
	"choir.example/node/internal/training"
	"choir.example/privacy/audit"
)

// The release of each served model is saved in release-NAME.choir, where NAME is in hexadecimal
// digits. The file has the version in eight bytes, the blob's id and the model file. It is not
// sealed, because releases are public within the federation.
const (
	releasePrefix = "release-"
	releaseSuffix = ".choir"
)

func (f *Follower) releasePath(model string) string {
	return filepath.Join(f.Dir, releasePrefix+hex.EncodeToString([]byte(model))+releaseSuffix)
}

// replacementPath is where a variant is saved that replaces the configured one, because the release
// lacks that or it does not fit. The name has the configured variant: if that changes, the node
// fetches the new one.
func (f *Follower) replacementPath(model string) string {
	return strings.TrimSuffix(f.releasePath(model),
		releaseSuffix) + "." + f.Variant + releaseSuffix
}

// savedPath is where a variant of a model is saved.
func (f *Follower) savedPath(model, variant string) string {
	if variant == f.Variant {
		return f.releasePath(model)
	}
	return f.replacementPath(model)
}

// removeSaved removes the saved files of a model, except one.
func (f *Follower) removeSaved(model, except string) {
	paths := []string{f.releasePath(model), f.replacementPath(model), f.refusedPath(model)}
	for _, path := range paths {
		if path != except {
			_ = os.Remove(path) // of an older release; if it stays, the node fetches the newer one again
		}
	}
}

// savedModel returns the saved file of a model if it is this variant.
func (f *Follower) savedModel(model string, v *audit.Variant) (body []byte, ok bool) {
	path := f.savedPath(model, v.Name)
	if _, id := releaseHeader(path); id != v.Blob {
		return nil, false
	}
	file, err := os.ReadFile(path)
	if err != nil || len(file) < 40 || blob.ID(file[40:]) != v.Blob {
		return nil, false
	}
	return file[40:], true
}

// LoadSaved uses the saved releases that are valid, have the configured variant and fit. Others are
// fetched again.
func (f *Follower) LoadSaved() {
	f.pruneEncoders()
	if f.Server == nil {
		return
	}
	f.countHidden()
	for _, name := range f.savedFiles() {
		if err := f.loadRelease(filepath.Join(f.Dir, name)); err != nil {
			f.Log.Warn("saved release not used; fetching it again", "file", name, "error", err)
		}
	}
	f.skipRefused()
	f.retryFallbacks("")
}

// savedFiles returns the names of the saved releases. The largest come first, because loading takes
// more memory than serving.
func (f *Follower) savedFiles() (names []string) {
	entries, err := os.ReadDir(f.Dir)
	if err != nil {
		f.Log.Warn("saved releases cannot be listed", "error", err)
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), releasePrefix) && strings.HasSuffix(e.Name(), releaseSuffix) {
			names = append(names, e.Name())
		}
	}
	slices.SortStableFunc(names, func(a, b string) int {
		return cmp.Compare(fileSize(filepath.Join(f.Dir, b)), fileSize(filepath.Join(f.Dir, a)))
	})
	return names
}

// SavedSchemas returns the schemas of the saved releases that are to be served, in the order of
// their models' names. It passes over files that cannot be read.
func SavedSchemas(cfg Config) (all []*schemas.Schema) {
	f := &Follower{Config: cfg, Deps: Deps{Log: slog.New(slog.DiscardHandler)}}
	for _, name := range slices.Sorted(slices.Values(f.savedFiles())) {
		if !f.serves(savedName(name)) {
			continue
		}
		file, err := os.ReadFile(filepath.Join(f.Dir, name))
		if err != nil || len(file) < 40 {
			continue
		}
		if m, err := model.Decode(file[40:]); err == nil {
			all = append(all, m.Schema)
		}
	}
	return all
}

// fileSize returns 0 for a file that cannot be read.
func fileSize(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// savedName returns the model that a file is named after.
func savedName(path string) string {
	digits, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(path), releasePrefix), ".")
	name, _ := hex.DecodeString(digits) // loadRelease compares it with the model in the file
	return string(name)
}

// skipRefused skips the releases that did worse here than those in use, unless the owner wants them
// now.
func (f *Follower) skipRefused() {
	for _, used := range f.Server.InUse() {
		if r := f.Evaluator.Refused(used.Name); r != nil && !f.Evaluator.ServeWorse {
			f.Server.Skip(used.Name, r.Release)
		}
	}
}

func (f *Follower) loadRelease(path string) error {
	name := savedName(path)
	if !f.serves(name) {
		return nil // the file stays, in case the owner wants the model again
	}
	hidden := f.isHidden(name) // then it is counted already
	if !hidden && !f.fits(name, minSize(fileSize(path)), false) {
		return f.savedTooLarge(name, path, minSize(fileSize(path)))
	}
	file, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if len(file) < 40 || blob.ID(file[40:]) != [32]byte(file[8:40]) {
		sealedfile.RecordRepair(f.Dir, filepath.Base(path),
			"fetched again, as soon as a coordinator answers")
		return errors.New("it is damaged")
	}
	s, err := sizeOf(file[40:])
	if err != nil {
		return err
	}
	defer f.pool().Budget().Collect(s.Served)
	if !hidden && !f.fits(name, s, false) {
		return f.savedTooLarge(name, path, s)
	}
	m, err := model.Decode(file[40:])
	if err != nil {
		return err
	}
	version, id := binary.BigEndian.Uint64(file), [32]byte(file[8:40])
	if err := f.checkNotRecalled(m.Name, version, id); err != nil {
		return err
	}
	if path != f.savedPath(m.Name, m.Variant) {
		return fmt.Errorf("it holds variant %s of model %q", m.Variant, m.Name)
	}
	if err := f.loadEncoders(m, version); err != nil {
		return err
	}
	if m, err = f.Trainer.Runnable(m, training.ProbeSaved, f.Log); err != nil {
		return err
	}
	if err := f.verify(m, candidate{rollback: true}, s); err != nil {
		return err
	}
	if !hidden {
		f.count(m.Name, s)
	}
	f.Server.Swap(m, version, id)
	return nil
}

// savedTooLarge tells the owner of a saved release that does not fit. The file stays until another
// release takes its place.
func (f *Follower) savedTooLarge(name, path string, s size) error {
	version, _ := releaseHeader(path)
	likely := estimateSize(&audit.Released{}, &audit.Variant{Bytes: uint64(fileSize(path))})
	s.Loading = max(s.Loading, likely.Loading)
	short := f.pool().Budget().ModelMemoryError("the saved file", f.memoryNeeded(name, s, false),
		"wait for the coordinators to offer a smaller variant")
	f.recordShortage(&audit.Released{Model: name, Version: version}, "does not serve", short)
	return short
}

// releaseHeader returns the version and blob id with which a saved release begins.
func releaseHeader(path string) (version uint64, id [32]byte) {
	var header [40]byte
	if f, err := os.Open(path); err == nil {
		_, _ = io.ReadFull(f, header[:]) // a shorter file holds no model
		f.Close()
	}
	return binary.BigEndian.Uint64(header[:]), [32]byte(header[8:])
}

// SavedBlob returns a blob if it is the saved release of a model, otherwise nil. A node whose rows
// are protected fetches it all the same, so as not to tell which release it serves.
func (f *Follower) SavedBlob(model string, id [32]byte) []byte {
	if f.Trainer.ProtectsRows() {
		return nil
	}
	body, _ := f.savedModel(model, &audit.Variant{Name: f.Variant, Blob: id})
	return body
}
