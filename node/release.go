package node

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/internal/canon/blob"
	"choir.example/internal/platform/memory"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/shred"
	"choir.example/model"
	"choir.example/node/inference"
	"choir.example/node/internal/heads"
	"choir.example/node/internal/partial"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// The release of each served model is saved in release-NAME.choir, where NAME is in hexadecimal
// digits. The file has the version in eight bytes, the blob's id and the model file. It is not
// sealed, because releases are public within the federation.
const (
	releasePrefix = "release-"
	releaseSuffix = ".choir"
)

func (n *Node) releasePath(model string) string {
	return filepath.Join(n.cfg.Dir, releasePrefix+hex.EncodeToString([]byte(model))+releaseSuffix)
}

// replacementPath is where a variant is saved that replaces the configured one, because the release
// lacks that. The name has the configured variant: if that changes, the node fetches the new one.
func (n *Node) replacementPath(model string) string {
	return strings.TrimSuffix(n.releasePath(model),
		releaseSuffix) + "." + n.cfg.Variant + releaseSuffix
}

// savedPath is where a variant of a model is saved.
func (n *Node) savedPath(model, variant string) string {
	if variant == n.cfg.Variant {
		return n.releasePath(model)
	}
	return n.replacementPath(model)
}

// maxComplaints is the maximum number of remembered warnings about releases.
const maxComplaints = 64

// complain logs a warning about a release once.
func (n *Node) complain(ref *choirv1.ReleaseRef, message string, args ...any) {
	level, key := slog.LevelWarn, fmt.Sprint(ref.Model, ref.Version, message, args)
	if n.complaints[key] {
		level = slog.LevelDebug
	}
	if len(n.complaints) >= maxComplaints || n.complaints == nil {
		n.complaints = map[string]bool{}
	}
	n.complaints[key] = true
	n.deps.Log.Log(context.Background(), level, message,
		append([]any{"model", ref.Model, "version", ref.Version}, args...)...)
}

// adopt fetches a release and uses it, if the coordinators' log has it. It returns a final error if
// another try cannot help.
func (n *Node) adopt(ctx context.Context, ref *choirv1.ReleaseRef) error {
	if version, ok := n.server.Versions()[ref.Model]; ok && ref.Version <= version {
		return fmt.Errorf("version %d is known here, but a coordinator offers an older one", version)
	}
	var rel *audit.Released
	rollback, head := false, n.witness.Request()
	err := n.client.AskRelease(ctx, ref, head, func(answer *choirv1.Release, address string) (err error) {
		rollback = answer.From > 0
		ctx := heads.WithReply(ctx, head, answer.Head)
		if rel, err = n.committed(ctx, answer.Proof, ref); err != nil {
			n.complain(ref, "a coordinator did not prove that the release was committed", "address", address,
				"error", err)
		}
		return err
	})
	if err != nil {
		return refusal.Because(err, "no coordinator proves the release to it")
	}
	if err := n.checkNotRecalled(rel.Model, rel.Version, rel.Blobs()...); err != nil {
		return err
	}
	v, err := n.variantOf(rel)
	if err != nil {
		return refusal.Because(err, "the release has no variant for it")
	}
	if v.Name != n.cfg.Variant && len(rel.Variants) > 1 {
		n.complain(ref, "the release was not published in the configured variant", "variant",
			n.cfg.Variant, "instead", v.Name)
	}
	disk := n.partialsOf(releasePrefix + hex.EncodeToString([]byte(ref.Model)))
	body, err := n.fetchRelease(ctx, rel, v, disk)
	if err != nil {
		return refusal.Because(err, "it cannot download the release")
	}
	disk.KeepOnly()
	delete(n.fetched, ref.Model)
	if err = n.install(ctx, ref, body, v.Name, rollback); err != nil && !transport.IsFinal(err) {
		n.fetched[ref.Model] = body
	}
	return err
}

// fetchRelease returns the file of a variant.
func (n *Node) fetchRelease(
	ctx context.Context, rel *audit.Released, v *audit.Variant, disk partial.Dir,
) ([]byte, error) {
	if body := n.fetched[rel.Model]; blob.ID(body) == v.Blob {
		return body, nil
	}
	// A rollback may bring back what the node serves. Not to fetch it would tell that its rows made
	// it refuse the release in between.
	if body, ok := n.savedModel(rel.Model, v); ok && !n.trainer.hidesRows() {
		return body, nil
	}
	if body, _ := n.findKept(v.Blob[:]); body != nil {
		return body, nil
	}
	disk.KeepOnly(hex.EncodeToString(v.Blob[:]))
	return n.client.Fetch(ctx, &transport.Download{ID: v.Blob[:], Disk: disk, Tail: n.frozenTensors(rel.Job)})
}

// variantOf returns the configured variant of a release, or if that was not published, int8 or
// float32.
func (n *Node) variantOf(rel *audit.Released) (*audit.Variant, error) {
	for _, name := range []string{n.cfg.Variant, model.VariantInt8, model.VariantFloat32} {
		i := slices.IndexFunc(rel.Variants, func(v audit.Variant) bool {
			return v.Name == name && v.Published
		})
		if i >= 0 {
			return &rel.Variants[i], nil
		}
	}
	for _, v := range rel.Variants {
		if v.Name == n.cfg.Variant {
			return nil, transport.Final(fmt.Errorf("variant %s was withheld: %s", v.Name, v.Reason))
		}
	}
	return nil, transport.Final(fmt.Errorf("the release has no variant %s", n.cfg.Variant))
}

// committed returns the record of a release. The proof must show that the record is in the log
// signed by a majority of the coordinators in the node's roster, which a single coordinator cannot
// forge.
func (n *Node) committed(
	ctx context.Context, proof []byte, ref *choirv1.ReleaseRef,
) (*audit.Released, error) {
	if len(proof) == 0 {
		return nil, errors.New("there is no proof that the release was committed")
	}
	record, err := n.witnessed(ctx, proof)
	if err != nil {
		return nil, fmt.Errorf("the proof of the release is wrong: %w", err)
	}
	rel, ok := record.(*audit.Released)
	if !ok || rel.Model != ref.Model || rel.Version != ref.Version {
		return nil, fmt.Errorf("the proof is for another record: %s", record.Kind())
	}
	return rel, nil
}

// install saves a verified model file and uses it. It refuses a model that does worse here than the
// one in use, except in a rollback, which people order because they know more.
func (n *Node) install(
	ctx context.Context, ref *choirv1.ReleaseRef, body []byte, variant string, rollback bool,
) error {
	defer memory.Release(len(body))
	m, err := model.DecodeAny(body)
	switch {
	case err != nil:
		return transport.Final(refusal.Because(err, "its program cannot read the release"))
	case m.Schema == nil:
		return transport.Final(errNoSchema)
	}
	if m.Name != ref.Model || m.Variant != variant {
		return transport.Final(fmt.Errorf("the file holds variant %s of model %q", m.Variant, m.Name))
	}
	if m, err = n.runnable(m, probeNew(ctx)); errors.Is(err, errNoTrainer) {
		return transport.Final(err)
	} else if err != nil {
		return err
	}
	// The file is written before the model is judged, so that a full disk tells nothing about rows.
	id, path := blob.ID(body), n.savedPath(m.Name, variant)
	version := binary.BigEndian.AppendUint64(nil, ref.Version)
	if err := seal.WriteParts(path+".new", version, id[:], body); err != nil {
		return err
	}
	defer os.Remove(path + ".new")
	n.offers.verify(ref)
	if err := n.judge(m, ref.Version, rollback); err != nil {
		return err
	}
	if err := n.checkNotRecalled(m.Name, ref.Version, id); err != nil { // judging takes time
		return errors.Join(err, shred.File(path+".new"))
	}
	// If a crash undoes the rename, the node fetches again.
	if err := osfile.Rename(path+".new", path); err != nil {
		return err
	}
	n.swap(m, ref, id)
	return nil
}

// worseReason tells coordinators why a node keeps an older release.
const worseReason = "it does worse on the node's validation rows than the release in use"

// judge refuses a model that fails its self-test, or does worse than the one in use.
func (n *Node) judge(m *model.Model, version uint64, rollback bool) error {
	if err := n.server.SelfTest(m); err != nil {
		return transport.Final(refusal.Because(fmt.Errorf("its self-test: %w", err), "it fails the node's self-test"))
	}
	if rollback {
		return nil
	}
	if err := n.checkLabel(m); err != nil {
		return transport.Final(refusal.Because(err, "it predicts another label than the release in use"))
	}
	return refusal.Because(n.checkWorse(m, version), worseReason)
}

// checkLabel refuses a model whose answers applications would take for something else.
func (n *Node) checkLabel(m *model.Model) error {
	old, version := n.server.Model(m.Name)
	if old == nil {
		return nil
	}
	was, is := old.Schema.LabelColumn(), m.Schema.LabelColumn()
	if was.Name == is.Name && was.Kind == is.Kind {
		return nil
	}
	return fmt.Errorf("it predicts %s (%s), but version %d predicts %s (%s); "+
		"release it under another model name", is.Name, is.Kind, version, was.Name, was.Kind)
}

// swap serves a saved model.
func (n *Node) swap(m *model.Model, ref *choirv1.ReleaseRef, id [32]byte) {
	for _, path := range []string{n.releasePath(m.Name), n.replacementPath(m.Name)} {
		if path != n.savedPath(m.Name, m.Variant) {
			_ = os.Remove(path) // of an older release; if it stays, the node fetches the newer one again
		}
	}
	n.server.Swap(m, ref.Version, id)
	if n.worths.of(m.Name).Refused != nil {
		n.changeWorth(m.Name, func(w *savedWorth) { w.Refused = nil })
	}
	if f := n.deps.Observe.Released; f != nil {
		f(m.Name, ref.Version, m.Variant)
	}
}

// savedModel returns the saved file of a model if it is this variant.
func (n *Node) savedModel(model string, v *audit.Variant) (body []byte, ok bool) {
	path := n.savedPath(model, v.Name)
	if savedID(path) != v.Blob {
		return nil, false
	}
	file, err := os.ReadFile(path)
	if err != nil || len(file) < 40 || blob.ID(file[40:]) != v.Blob {
		return nil, false
	}
	return file[40:], true
}

// savedID returns the id that a saved release claims to have, zero if it cannot be read.
func savedID(path string) (id [32]byte) {
	if f, err := os.Open(path); err == nil {
		defer f.Close()
		_, _ = f.ReadAt(id[:], 8)
	}
	return id
}

// loadReleases uses the saved releases that are valid and have the configured variant. Others are
// fetched again.
func (n *Node) loadReleases() {
	if n.server == nil {
		return
	}
	entries, err := os.ReadDir(n.cfg.Dir)
	if err != nil {
		n.deps.Log.Warn("saved releases cannot be listed", "error", err)
	}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), releasePrefix) || !strings.HasSuffix(e.Name(), releaseSuffix) {
			continue
		}
		if err := n.loadRelease(filepath.Join(n.cfg.Dir, e.Name())); err != nil {
			n.deps.Log.Warn("saved release not used; fetching it again", "file", e.Name(), "error", err)
		}
	}
	n.skipRefused()
}

// skipRefused skips the releases that did worse here than those in use, unless the owner wants them
// now.
func (n *Node) skipRefused() {
	for _, used := range n.server.InUse() {
		if r := n.worths.of(used.Name).Refused; r != nil && !n.cfg.ServeWorse {
			n.server.Skip(used.Name, r.Release)
		}
	}
}

func (n *Node) loadRelease(path string) error {
	file, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if len(file) < 40 || blob.ID(file[40:]) != [32]byte(file[8:40]) {
		return errors.New("it is damaged")
	}
	m, err := model.Decode(file[40:])
	if err != nil {
		return err
	}
	if err := n.checkNotRecalled(m.Name, binary.BigEndian.Uint64(file), [32]byte(file[8:40])); err != nil {
		return err
	}
	if !n.cfg.serves(m.Name) {
		return nil // the file stays, in case the owner wants the model again
	}
	if path != n.savedPath(m.Name, m.Variant) {
		return fmt.Errorf("it holds variant %s of model %q", m.Variant, m.Name)
	}
	if m, err = n.runnable(m, probeSaved); err != nil {
		return err
	}
	if err := n.server.SelfTest(m); err != nil {
		return fmt.Errorf("its self-test: %w", err)
	}
	n.server.Swap(m, binary.BigEndian.Uint64(file), [32]byte(file[8:40]))
	return nil
}

// measure counts how the releases do whose models have a canary.
func (n *Node) measure(canaries []*choirv1.ReleaseRef) {
	if n.server == nil {
		return
	}
	versions := map[string]uint64{}
	for _, c := range canaries {
		versions[c.Model] = c.Version
	}
	n.server.Measure(versions)
}

// serving returns the sums that measure has begun, for coordinators.
func (n *Node) serving() (out []*choirv1.Serving) {
	if n.server == nil {
		return nil
	}
	for _, s := range n.reports() {
		out = append(out, &choirv1.Serving{Model: s.Model, Canary: s.Canary, Version: s.Version,
			Requests: s.Requests, Failed: s.Failed, Latency: s.Latency, Examples: s.Examples,
			Correct: s.Correct, Loss: s.Loss})
	}
	return out
}

// reports returns the sums that may leave the node. That a release did worse here says something
// about the node's rows. So a node that refused one reports like a node that serves it and gets no
// requests. So does a node whose rows are protected, because the sums have no noise.
func (n *Node) reports() []inference.Serving {
	all := n.server.Servings()
	for i, s := range all {
		silent := n.trainer.hidesRows()
		if r := n.worths.of(s.Model).Refused; r != nil && r.Release > s.Version {
			silent, s.Version = true, r.Release
		}
		if silent {
			all[i] = inference.Serving{Model: s.Model, Canary: s.Canary, Version: s.Version,
				Latency: make([]int64, len(s.Latency))}
		}
	}
	return all
}
