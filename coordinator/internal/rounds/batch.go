package rounds

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"

	"choir.example/coordinator/internal/intake"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
)

// A batch of updates is stored on a majority of the coordinators before a Raft log entry refers to
// it. It is stored in the smallest usable one of three formats:
//
//   - batchEnvelopes holds the encrypted updates as they were received. It is usable only if every
//     coordinator can decrypt all of them. That is not the case if a node has not yet learnt of a
//     new coordinator.
//   - batchPartial holds the exact sum of the updates. It is not usable if the algorithm needs
//     individual updates. For masked updates, it is always the smallest format.
//   - batchPayloads holds the individual payloads. It is used only if neither of the other formats
//     is usable, and for devices; see defersSum.
//
// Sums and payloads are encrypted to the epoch keys of the voting coordinators. Only those
// coordinators can decrypt them, and only until the keys are destroyed.
const (
	batchEnvelopes = 1
	batchPartial   = 2
	batchPayloads  = 3
)

// defersSum reports whether a batch with this node's update is summed only when the round is
// merged. Devices arrive one by one, and a sum can be thousands of times larger than a sparse
// update.
//
// Such a batch always has the format batchPayloads. The merge needs each payload's salt, and could
// not verify the envelope of a device that has expired since.
func defersSum(node string) bool { return device.IsName(node) }

// deferredDigest takes the place of the sum's digest in a batch that is not summed. It depends only
// on the updates' digests, which are salted.
func deferredDigest(updates []*intake.Update) state.Digest {
	h := sha256.New()
	h.Write([]byte("choir/batch/v1"))
	for _, u := range updates {
		h.Write(u.Digest[:])
	}
	return state.Digest(h.Sum(nil))
}

// batchBody streams the content of a batch to a writer. Its write function may be called more than
// once.
type batchBody struct {
	maxSize int64 // upper bound on the bytes written
	write   func(io.Writer) error
}

// newBatchBody encodes a batch of updates in the smallest format that every recipient can decrypt.
// `recipients` holds the coordinators' public epoch keys. `sumSize` is the size of the updates' sum
// when encoded. If `keepUpdates` is true, the batch holds the individual updates instead of their
// sum.
func newBatchBody(
	updates []*intake.Update, sum updatecodec.Sum, sumSize int64, keepUpdates bool,
	recipients []string,
) batchBody {
	switch size, open := envelopesSize(updates, recipients); {
	case open && (keepUpdates || size <= sumSize):
		return batchBody{size + 16, func(w io.Writer) error { return writeEnvelopes(w, updates) }}
	case keepUpdates:
		return payloadsBody(updates, recipients)
	}
	return sealedBody(batchPartial, sumSize, recipients, func(w io.Writer) error {
		_, err := sum.WriteTo(w)
		return err
	})
}

// envelopesSize returns the approximate total size of the envelopes, and reports whether every
// recipient can decrypt all of them.
func envelopesSize(updates []*intake.Update, recipients []string) (size int64, open bool) {
	for _, u := range updates {
		if !u.SealedTo(recipients) {
			return 0, false
		}
		size += u.EnvelopeSize() + 4
	}
	return size, true
}

// writeEnvelopes writes the envelopes as received.
func writeEnvelopes(w io.Writer, updates []*intake.Update) error {
	if _, err := w.Write(append(varint(batchEnvelopes), varint(int64(len(updates)))...)); err != nil {
		return err
	}
	for _, u := range updates {
		if _, err := w.Write(varint(u.EnvelopeSize())); err != nil {
			return err
		}
		if err := u.WriteEnvelope(w); err != nil {
			return err
		}
	}
	return nil
}

// payloadsBody returns a batch that holds the updates' individual payloads. The payloads are
// decrypted from their envelopes, and the batch is encrypted to the recipients' keys.
func payloadsBody(updates []*intake.Update, recipients []string) batchBody {
	count := varint(int64(len(updates)))
	total := int64(len(count))
	for _, u := range updates {
		size := u.PayloadSize()
		total += int64(len(varint(size))) + size
	}
	return sealedBody(batchPayloads, total, recipients, func(w io.Writer) error {
		_, err := w.Write(count)
		for i := 0; i < len(updates) && err == nil; i++ {
			err = updates[i].ReadPayload(func(r io.Reader, size int64) error {
				_, err := io.Copy(w, io.MultiReader(bytes.NewReader(varint(size)), r))
				return err
			})
		}
		return err
	})
}

// sealedBody returns a batch whose content, size bytes long, is encrypted to the recipients.
func sealedBody(form, size int64, recipients []string, content func(io.Writer) error) batchBody {
	return batchBody{size + size/4096 + 200*int64(len(recipients)+1), func(w io.Writer) error {
		if _, err := w.Write(varint(form)); err != nil {
			return err
		}
		if err := seal.WriteSealed(w, recipients, size, content); err != nil {
			return fmt.Errorf("encrypt batch: %w", err)
		}
		return nil
	}}
}

// varint encodes n as an unsigned varint, like canon.Writer.Uint.
func varint(n int64) []byte { return binary.AppendUvarint(nil, uint64(n)) }
