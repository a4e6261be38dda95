package rounds

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"

	"choir.example/coordinator/internal/intake"
	"choir.example/internal/job/updatecodec"
	"choir.example/privacy/seal"
)

// A batch is stored on a quorum before a log entry names it. It holds either the sealed envelopes
// as received or their exact sum, whichever is smaller. The sum is sealed to the voters' epoch
// keys, so only a voter can open it, and only until its key is destroyed.
//
// Every voter must be able to open the envelopes. A node that does not know a new coordinator yet
// seals its update only to the others; such a batch is stored as a sum. If the algorithm needs each
// update, the batch holds the envelopes, or the payloads sealed again. The sum of masked updates
// is always smaller than their envelopes.
const (
	batchEnvelopes = 1
	batchPartial   = 2
	batchPayloads  = 3
)

// batchBody writes a batch in pieces. It may do so more than once.
type batchBody struct {
	maxSize int64 // bytes, at most
	write   func(io.Writer) error
}

// newBatchBody returns the smaller form that the epoch recipients of all voters can open.
// sumSize is the size of the sum's encoding. each says that the algorithm needs each update.
func newBatchBody(
	updates []*intake.Update, sum updatecodec.Sum, sumSize int64, each bool, recipients []string,
) batchBody {
	switch size, open := envelopesSize(updates, recipients); {
	case open && (each || size <= sumSize):
		return batchBody{size + 16, func(w io.Writer) error { return writeEnvelopes(w, updates) }}
	case each:
		return payloadsBody(updates, recipients)
	}
	return sealedBody(batchPartial, sumSize, recipients, func(w io.Writer) error {
		_, err := sum.WriteTo(w)
		return err
	})
}

// envelopesSize returns the approximate size of all envelopes, and whether every recipient can open
// them.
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

// payloadsBody returns the payloads, sealed again.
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

// sealedBody returns a batch whose content, of size bytes, is sealed to the recipients.
func sealedBody(form, size int64, recipients []string, content func(io.Writer) error) batchBody {
	return batchBody{size + size/4096 + 200*int64(len(recipients)+1), func(w io.Writer) error {
		if _, err := w.Write(varint(form)); err != nil {
			return err
		}
		if err := seal.WriteSealed(w, recipients, size, content); err != nil {
			return fmt.Errorf("seal batch: %w", err)
		}
		return nil
	}}
}

// varint is a Uint of package canon.
func varint(n int64) []byte { return binary.AppendUvarint(nil, uint64(n)) }
