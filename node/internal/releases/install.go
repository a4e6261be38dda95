package releases

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/platform/memory"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/shred"
	"choir.example/internal/reasons"
	"choir.example/model"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/partial"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/training"
	"choir.example/node/internal/transport"
	"choir.example/node/internal/witness"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// adopt verifies that a release is in the audit log, then downloads and installs it. It returns a
// permanent error (see transport.Permanent) if retrying cannot help.
func (f *Follower) adopt(ctx context.Context, ref *choirv1.ReleaseRef) error {
	again := f.offers.isRepeated(ref)
	if version, ok := f.Server.Versions()[ref.Model]; ok && ref.Version <= version && !again {
		return fmt.Errorf("a coordinator offered an outdated release; expected a version newer than "+
			"%d, which this node has already seen", version)
	}
	var rel *audit.Released
	c, head := candidate{ReleaseRef: ref}, f.Witness.Request()
	take := func(answer *choirv1.Release, address string) (err error) {
		c.rollback = answer.From > 0 || again
		c.forced = answer.Forced
		if c.basis, err = acceptance.BasisOf(answer); err != nil {
			f.warnOnce(ref, "a coordinator sent an invalid description of the range of rows used for "+
				"the release", "address", address,
				"error", err)
			return err
		}
		ctx := witness.WithReply(ctx, head, answer.Head)
		if rel, err = f.committed(ctx, answer.Proof, ref); err != nil {
			f.warnOnce(ref, "a coordinator did not prove that the release was committed", "address", address,
				"error", err)
		}
		return err
	}
	if err := f.Client.GetRelease(ctx, ref, head, take); err != nil {
		return refusal.Because(err, reasons.ReleaseUnproven)
	}
	if err := f.checkNotRecalled(rel.Model, rel.Version, rel.Blobs()...); err != nil {
		return err
	}
	c.basis.Private, c.basis.Release = f.Trainer.Ledger.HasEntered(rel.Job), rel.Version
	v, err := f.variantOf(rel)
	if err != nil {
		return refusal.Because(err, reasons.NoVariant)
	}
	if v.Name != f.Variant && len(rel.Variants) > 1 {
		f.warnOnce(ref, "the configured variant was not published for this release; using "+
			"another variant", "variant",
			f.Variant, "instead", v.Name)
	}
	return f.tryVariants(rel, v, func(v *audit.Variant, successor bool) error {
		if used, _ := f.Server.Model(ref.Model); again && used != nil && used.Variant == v.Name {
			return nil
		}
		body, done, err := f.fetchFitting(ctx, rel, v, successor)
		if err != nil {
			return err
		}
		defer done()
		f.transfers(ref.Model).KeepOnly()
		delete(f.fetched, ref.Model)
		if !f.pool().Budget().IsLarge(int64(len(body))) {
			f.fetched[ref.Model] = body
		}
		c.body, c.variant = body, v.Name
		err = f.install(ctx, c)
		if err == nil || transport.IsPermanent(err) && !isAwaiting(err) {
			delete(f.fetched, ref.Model)
		}
		return err
	})
}

func (f *Follower) transfers(model string) partial.Dir {
	return f.Cache.Transfers(releasePrefix + hex.EncodeToString([]byte(model)))
}

// localCopy returns the file of a variant if the node already has it, and otherwise nil.
func (f *Follower) localCopy(rel *audit.Released, v *audit.Variant) []byte {
	if body := f.fetched[rel.Model]; blob.ID(body) == v.Blob {
		return body
	}
	// A rollback may restore the model that the node already serves, in which case the saved file
	// can be reused. However, a node with privacy-protected rows downloads the file anyway.
	// Skipping the download would reveal that the node had rejected the newer release and kept the
	// old one.
	if body, ok := f.savedModel(rel.Model, v); ok && !f.Trainer.HasProtectedRows() {
		return body
	}
	body, _ := f.Cache.Find(v.Blob[:])
	return body
}

// fetchRelease returns the model file of a variant, downloading it if necessary. It reserves the
// given amount of memory until the caller calls the returned function (done). The reservation is
// suspended while the file is downloaded to disk, because it could block training tasks.
func (f *Follower) fetchRelease(
	ctx context.Context, rel *audit.Released, v *audit.Variant, bytes int64,
) (body []byte, done func(), err error) {
	if done, err = f.claim(ctx, bytes); err != nil {
		return nil, nil, err
	}
	if body = f.localCopy(rel, v); body != nil {
		return body, done, nil
	}
	disk, name := f.transfers(rel.Model), hex.EncodeToString(v.Blob[:])
	disk.KeepOnly(name)
	// If a memory limit is configured, give up the reserved memory while downloading to disk, so
	// that training tasks can run. Without a limit this is unnecessary, because reservations never
	// block.
	if f.pool().Budget().Explicit {
		p := &transport.Prefetch{ID: v.Blob[:], Disk: disk, Size: int(v.Bytes),
			Written: len(disk.Read(name)), Omit: len(f.Cache.FrozenTensors(rel.Job))}
		done()
		if !p.IsDone() {
			if err := f.Client.Prefetch(ctx, p); err != nil {
				return nil, nil, refusal.Because(err, reasons.DownloadFailed)
			}
		}
		if done, err = f.claim(ctx, bytes); err != nil {
			return nil, nil, err
		}
	}
	body, err = f.Client.Fetch(ctx, &transport.Download{ID: v.Blob[:], Disk: disk,
		Tail: f.Cache.FrozenTensors(rel.Job)})
	if err != nil {
		done()
		return nil, nil, refusal.Because(err, reasons.DownloadFailed)
	}
	return body, done, nil
}

// variantOf returns the configured variant of a release. If that variant was not published, it
// falls back to int8 and then to float32.
func (f *Follower) variantOf(rel *audit.Released) (*audit.Variant, error) {
	for _, name := range []string{f.Variant, model.VariantInt8, model.VariantFloat32} {
		i := slices.IndexFunc(rel.Variants, func(v audit.Variant) bool {
			return v.Name == name && v.Published
		})
		if i >= 0 {
			return &rel.Variants[i], nil
		}
	}
	for _, v := range rel.Variants {
		if v.Name == f.Variant {
			return nil, transport.Permanent(fmt.Errorf("variant %s was not published: %s", v.Name, v.Reason))
		}
	}
	return nil, transport.Permanent(fmt.Errorf("the release has no variant %s", f.Variant))
}

// committed verifies the proof that a release is in the audit log, and returns the release's audit
// record. A majority of the coordinators in the node's roster must have signed that log, so a
// single coordinator cannot forge a release.
func (f *Follower) committed(
	ctx context.Context, proof []byte, ref *choirv1.ReleaseRef,
) (*audit.Released, error) {
	if len(proof) == 0 {
		return nil, errors.New("there is no proof that the release was committed")
	}
	record, err := f.Witness.Verify(ctx, proof)
	if err != nil {
		return nil, fmt.Errorf("invalid proof for the release: %w", err)
	}
	rel, ok := record.(*audit.Released)
	if !ok || rel.Model != ref.Model || rel.Version != ref.Version {
		return nil, fmt.Errorf("the proof is for another record of the audit log (%s), not for "+
			"this release", record.Kind())
	}
	return rel, nil
}

// candidate is a downloaded release whose inclusion in the audit log has been verified.
type candidate struct {
	*choirv1.ReleaseRef
	body     []byte
	variant  string // name of the downloaded variant; empty if the file is from refusedPath
	basis    acceptance.Basis
	rollback bool
	forced   bool // an operator has published the release although the release gate held it
	// `kept` is true if the node rejected this release earlier and is now evaluating it again. The
	// model file is then already on disk, at the path that refusedPath returns.
	kept bool
}

// install tests, saves and activates a verified model file. It rejects a model that performs worse
// on this node's rows than the one in use. Rollbacks skip that check, because an operator has
// ordered them deliberately.
func (f *Follower) install(ctx context.Context, c candidate) error {
	ref, body := c.ReleaseRef, c.body
	defer memory.Release(len(body))
	s, unread := sizeOf(body)
	m, err := model.DecodeAny(body)
	switch err = cmp.Or(err, unread); {
	case err != nil:
		return transport.Permanent(refusal.Because(err, reasons.ReleaseUnreadable))
	case m.Schema == nil:
		return transport.Permanent(errNoSchema)
	}
	if m.Name != ref.Model || m.Variant != c.variant && !c.kept {
		return transport.Permanent(fmt.Errorf("the file unexpectedly contains variant %s of model %q",
			m.Variant, m.Name))
	}
	if err := f.awaitEncoders(m); err != nil {
		return err
	}
	if err := f.testEncoders(m); err != nil {
		return err
	}
	m, err = f.Trainer.Runnable(m, training.ProbeNew(ctx), f.Log)
	if errors.Is(err, training.ErrNoTrainer) {
		return transport.Permanent(err)
	} else if err != nil {
		return err
	}
	// Write the file before evaluating the model on the node's rows. If only accepted models were
	// written, a disk-full error would tell the coordinators that the model had passed the
	// evaluation.
	id, path := blob.ID(body), f.savedPath(m.Name, m.Variant)
	staged := f.refusedPath(m.Name)
	if !c.kept {
		staged = path + ".new"
		version := binary.BigEndian.AppendUint64(nil, ref.Version)
		if err := seal.WriteParts(staged, version, id[:], body); err != nil {
			return err
		}
		defer os.Remove(staged)
		// Record this version as verified. A node with protected rows reports its last verified
		// version to the coordinators, rather than the version that it serves.
		//
		// This step is skipped when a rejected release is evaluated again. The node may already
		// have reported a later version, so reporting the older one again would reveal the
		// rejection.
		f.offers.markVerified(ref)
	}
	hidden := !c.rollback && f.countCandidate(m.Name, s)
	f.keepEncoders(m, false)
	rows := f.Evaluator.TableVersion(m.Name)
	worse := f.verify(ctx, m, c, s)
	if worse != nil && !errors.Is(worse, acceptance.ErrWorse) {
		return worse
	}
	if worse == nil {
		f.Evaluator.NotifyChange(m)
	}
	// Check again for a recall order, because one may have arrived while the release was being
	// downloaded and evaluated.
	if err := f.checkNotRecalled(m.Name, ref.Version, id); err != nil {
		return errors.Join(err, shred.File(staged))
	}
	if worse != nil {
		f.compared[m.Name] = comparison{rows: comparedRows(rows, worse), at: time.Now()}
		// Keep the rejected file so that it can be evaluated again later. The error can be ignored,
		// because Follower.retry handles a missing file.
		_ = osfile.Rename(staged, f.refusedPath(m.Name))
		return worse
	}
	f.Evaluator.RecordServing(m, c.basis)
	// The directory is not synced here. If a crash undoes the rename, the node downloads the release
	// again.
	if err := osfile.Rename(staged, path); err != nil {
		return err
	}
	if !hidden {
		f.countServed(m.Name, s)
	}
	f.swap(m, ref, id)
	f.keepEncoders(m, !hidden)
	return nil
}

// verify returns an error if a new model fails its self-test. Unless the release is a rollback,
// verify also compares the model with the one being served. The new model must predict the same
// label column and must not perform worse.
//
// The self-test and the comparison each allocate a predictor, so verify frees unused memory before
// each to limit peak usage.
func (f *Follower) verify(ctx context.Context, m *model.Model, c candidate, s size) error {
	collect := func() { f.pool().Budget().Collect(s.Served) }
	collect()
	defer collect()
	if err := f.Server.SelfTest(m); err != nil {
		return transport.Permanent(refusal.Because(fmt.Errorf("self-test failed: %w", err),
			reasons.SelfTestFailed))
	}
	if c.rollback && !c.forced {
		return nil
	}
	if err := f.checkLabel(m); err != nil {
		return transport.Permanent(refusal.Because(err, reasons.OtherLabel))
	}
	if c.forced {
		return nil
	}
	collect()
	err := f.Evaluator.CheckWorse(ctx, m, c.Version, c.basis)
	if errors.Is(err, acceptance.ErrWorse) {
		return transport.Permanent(refusal.Because(err, reasons.DoesWorse))
	}
	return err
}

// checkLabel rejects a model whose label differs from that of the release in use, because
// applications would misinterpret its predictions.
func (f *Follower) checkLabel(m *model.Model) error {
	old, version := f.Server.Model(m.Name)
	if old == nil {
		return nil
	}
	was, is := old.Schema.LabelColumn(), m.Schema.LabelColumn()
	if was.Name == is.Name && was.Kind == is.Kind {
		return nil
	}
	return fmt.Errorf("the release predicts %s (%s), but version %d predicts %s (%s); release it "+
		"under a different model name", is.Name, is.Kind, version, was.Name, was.Kind)
}

// swap starts serving a saved model in place of the previous release, and removes the model's other
// saved files.
func (f *Follower) swap(m *model.Model, ref *choirv1.ReleaseRef, id [32]byte) {
	f.removeSaved(m.Name, f.savedPath(m.Name, m.Variant))
	f.Server.Swap(m, ref.Version, id)
	f.Evaluator.ForgetRefused(m.Name)
	f.saveSpareVersion(f.savedPath(m.Name, m.Variant))
	_ = f.changed()
	if f.Released != nil {
		f.Released(m.Name, ref.Version, m.Variant)
	}
}

func (f *Follower) changed() error {
	if f.Changed == nil {
		return nil
	}
	return f.Changed()
}
