package releases

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"iter"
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

// The release of each served model is saved in release-NAME.choir, where NAME is the hex-encoded
// model name. The file contains the 8-byte version, the blob id and the model file. It is not
// encrypted, because releases are public within the federation.
const (
	releasePrefix = "release-"
	releaseSuffix = ".choir"
)

func (f *Follower) releasePath(model string) string {
	return filepath.Join(f.Dir, releasePrefix+hex.EncodeToString([]byte(model))+releaseSuffix)
}

// replacementPath returns the path at which a substitute variant of a release is saved. The node
// serves a substitute if the variant that it is configured to serve was not published or does not
// fit in memory. The file name includes the configured variant, so the node downloads the release
// again if that setting changes.
func (f *Follower) replacementPath(model string) string {
	return strings.TrimSuffix(f.releasePath(model),
		releaseSuffix) + "." + f.Variant + releaseSuffix
}

// savedPath returns the path at which a variant of a model is saved.
func (f *Follower) savedPath(model, variant string) string {
	if variant == f.Variant {
		return f.releasePath(model)
	}
	return f.replacementPath(model)
}

// removeSaved removes a model's saved files, other than the file at the path `except`.
func (f *Follower) removeSaved(model, except string) {
	paths := []string{f.releasePath(model), f.replacementPath(model), f.refusedPath(model)}
	for _, path := range paths {
		if path != except {
			// The error can be ignored. At worst, a leftover old file makes the node download the
			// new release again.
			_ = os.Remove(path)
		}
	}
}

// savedModel returns the contents of the model file that is saved on disk. ok is false unless the
// file has the digest of variant v.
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

// LoadSaved starts serving the releases that are saved on disk. It skips a file that is invalid,
// does not match the configured variant or does not fit in memory. The node then downloads that
// release again.
func (f *Follower) LoadSaved() {
	f.pruneEncoders()
	if f.Server == nil {
		return
	}
	f.countHidden()
	for _, name := range f.savedFiles() {
		if err := f.loadRelease(filepath.Join(f.Dir, name)); err != nil {
			f.Log.Warn("cannot use the saved release; downloading it again", "file", name, "error", err)
		}
	}
	f.skipRefused()
	f.retryFallbacks("")
}

// savedFiles returns the file names of the saved releases, largest first. Loading a model
// temporarily needs more memory than serving it, so the largest should be loaded while the most
// memory is free.
func (f *Follower) savedFiles() (names []string) {
	entries, err := os.ReadDir(f.Dir)
	if err != nil {
		f.Log.Warn("cannot list saved releases", "error", err)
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

// SavedSchemas returns the schemas of the saved releases that the node is configured to serve,
// keyed by model name. It skips files that cannot be read.
func SavedSchemas(cfg Config) map[string]*schemas.Schema {
	all := map[string]*schemas.Schema{}
	f := &Follower{Config: cfg, Deps: Deps{Log: slog.New(slog.DiscardHandler)}}
	for m := range f.savedModels(f.serves) {
		all[m.Name] = m.Schema
	}
	return all
}

// SavedModels iterates over the models of all saved releases. It skips files that cannot be read.
func (f *Follower) SavedModels() iter.Seq[*model.Model] {
	return f.savedModels(func(string) bool { return true })
}

func (f *Follower) savedModels(wanted func(name string) bool) iter.Seq[*model.Model] {
	return func(yield func(*model.Model) bool) {
		for _, name := range f.savedFiles() {
			if !wanted(savedName(name)) {
				continue
			}
			file, err := os.ReadFile(filepath.Join(f.Dir, name))
			if err != nil || len(file) < 40 {
				continue
			}
			if m, err := model.Decode(file[40:]); err == nil && !yield(m) {
				return
			}
		}
	}
}

// fileSize returns the size of a file, or 0 on error.
func fileSize(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// savedName returns the model name that is encoded in a saved release's file name.
func savedName(path string) string {
	digits, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(path), releasePrefix), ".")
	// The error can be ignored. loadRelease later compares the decoded name with the name of the
	// model inside the file.
	name, _ := hex.DecodeString(digits)
	return string(name)
}

// skipRefused runs at startup. The node may have rejected some releases earlier because they
// performed worse than the model it was serving. skipRefused tells the prediction server to skip
// them, so that they are not downloaded again. It does nothing if the `serve_worse` setting is now
// enabled.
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
		// The node is no longer configured to serve this model. Keep the file in case the model is
		// enabled again.
		return nil
	}
	// `hidden` is true if the coordinators must not learn which release the node serves. In that
	// case, countHidden has already accounted for the model's memory, so the memory checks below
	// are skipped.
	hidden := f.isHidden(name)
	if !hidden && !f.fits(name, minSize(fileSize(path)), false) {
		return f.savedTooLarge(name, path, minSize(fileSize(path)))
	}
	file, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if len(file) < 40 || blob.ID(file[40:]) != [32]byte(file[8:40]) {
		sealedfile.RecordRepair(f.Dir, filepath.Base(path),
			"downloaded again as soon as a coordinator is reachable")
		return errors.New("the file is damaged")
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
		return fmt.Errorf("the file unexpectedly contains variant %s of model %q", m.Variant, m.Name)
	}
	if err := f.loadEncoders(m, version); err != nil {
		return err
	}
	if m, err = f.Trainer.Runnable(m, training.ProbeSaved, f.Log); err != nil {
		return err
	}
	if err := f.verify(context.Background(), m, candidate{rollback: true}, s); err != nil {
		return err
	}
	if !hidden {
		f.count(m.Name, s)
	}
	f.Server.Swap(m, version, id)
	return nil
}

// savedTooLarge handles a saved release that does not fit in memory. It records a message for the
// node owner and returns the corresponding error. The file stays on disk until another release
// replaces it.
func (f *Follower) savedTooLarge(name, path string, s size) error {
	version, _ := releaseHeader(path)
	likely := estimateSize(&audit.Released{}, &audit.Variant{Bytes: uint64(fileSize(path))})
	s.Loading = max(s.Loading, likely.Loading)
	short := f.pool().Budget().ModelMemoryError("the saved file", f.memoryNeeded(name, s, false),
		"wait for the coordinators to offer a smaller variant")
	f.recordShortage(&audit.Released{Model: name, Version: version}, "does not serve", short)
	return short
}

// releaseHeader reads the version and blob id from the start of a saved release.
func releaseHeader(path string) (version uint64, id [32]byte) {
	var header [40]byte
	if f, err := os.Open(path); err == nil {
		// The error can be ignored, because a file that is shorter than the header contains no
		// model and is never served.
		_, _ = io.ReadFull(f, header[:])
		f.Close()
	}
	return binary.BigEndian.Uint64(header[:]), [32]byte(header[8:])
}

// SavedBlob returns the contents of the model's saved release if its blob ID equals id, and
// otherwise nil. A node with protected rows always gets nil, so it downloads the blob again.
// Skipping the download would reveal which release the node serves.
func (f *Follower) SavedBlob(model string, id [32]byte) []byte {
	if f.Trainer.HasProtectedRows() {
		return nil
	}
	body, _ := f.savedModel(model, &audit.Variant{Name: f.Variant, Blob: id})
	return body
}
