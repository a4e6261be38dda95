package seal

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/encoding/canon"
)

func twoEpochKeys(t testing.TB) (ours, other *EpochKey) {
	ours, err := NewEpochKey(1)
	other, err2 := NewEpochKey(2)
	if err != nil || err2 != nil {
		t.Fatal(err, err2)
	}
	return ours, other
}

// opensAlike checks that decrypting in pieces gives the same verdict and plaintext as age's own
// reader.
func opensAlike(t *testing.T, sealed []byte, key *EpochKey, piece int) (plain []byte, ok bool) {
	t.Helper()
	want, wantErr := OpenFrom(sealed, key)
	var got bytes.Buffer
	o, err := OpenPieces(io.MultiReader(bytes.NewReader(sealed), bytes.NewReader([]byte("next"))),
		int64(len(sealed)), key)
	if err == nil {
		// Close returns the same error
		_, _ = io.CopyBuffer(struct{ io.Writer }{&got}, o, make([]byte, piece))
		err = o.Close()
	}
	if (err == nil) != (wantErr == nil) ||
		err == nil && (!bytes.Equal(got.Bytes(), want) || o.Size != int64(len(want))) {
		t.Fatalf("%d sealed bytes: in pieces %d bytes, %v; whole %d bytes, %v", len(sealed), got.Len(),
			err, len(want), wantErr)
	}
	if err != nil && !errors.Is(err, ErrSealed) && !errors.Is(err, ErrRecipient) {
		t.Errorf("%v is none of the named errors", err)
	}
	return want, err == nil
}

func TestPiecesAreAge(t *testing.T) {
	key, other := twoEpochKeys(t)
	for _, size := range []int{0, 1, ageChunk - 1, ageChunk, ageChunk + 1, 3 * ageChunk} {
		plain := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(plain)
		var out bytes.Buffer
		write := func(w io.Writer) error { _, err := w.Write(plain); return err }
		to := []string{other.Recipient(), key.Recipient()}
		if WriteSealed(io.Discard, to, int64(size+1), write) == nil {
			t.Errorf("%d bytes pass for one more", size)
		}
		err := WriteSealed(&out, to, int64(size), write)
		r := canon.NewReader(out.Bytes())
		sealed := r.Bytes()
		if err := errors.Join(err, r.Close()); err != nil {
			t.Fatal(err)
		}
		for _, piece := range []int{1000, ageChunk} {
			if got, ok := opensAlike(t, sealed, key, piece); !ok || !bytes.Equal(got, plain) {
				t.Errorf("%d bytes do not come back", size)
			}
		}
		const whole = ageChunk + ageTag
		n := len(sealed)
		flipped, swapped := slices.Clone(sealed), slices.Clone(sealed)
		flipped[n-1] ^= 1
		bad := [][]byte{flipped, sealed[:n-1], sealed[:n-ageTag], sealed[:n-ageTag-1],
			append(slices.Clip(sealed), 0), append(slices.Clip(sealed), sealed[n-ageTag:]...)}
		if size == 3*ageChunk {
			copy(swapped[n-3*whole:], sealed[n-2*whole:n-whole])
			copy(swapped[n-2*whole:], sealed[n-3*whole:n-2*whole])
			bad = append(bad, swapped, sealed[:n-whole], sealed[:n-3*whole])
		}
		for i, b := range bad {
			if _, ok := opensAlike(t, b, key, ageChunk); ok {
				t.Errorf("%d bytes: damage %d passes", size, i)
			}
		}
	}
}

func TestUpdateInPieces(t *testing.T) {
	key, other := twoEpochKeys(t)
	signer := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	payload := bytes.Repeat([]byte("update"), ageChunk/2)
	envelope, digest, err := SealUpdate(payload, signer, []string{key.Recipient()})
	if err != nil {
		t.Fatal(err)
	}
	open := func(keys ...*EpochKey) (*UpdateReader, error) {
		return OpenUpdate(bytes.NewReader(envelope), int64(len(envelope)), keys...)
	}
	if _, err := open(other); !errors.Is(err, ErrRecipient) {
		t.Errorf("another's key: %v", err)
	}
	for _, n := range []int{0, 7, len(payload)} {
		r, err := open(other, key)
		if err != nil {
			t.Fatal(err)
		}
		got := make([]byte, n)
		_, _ = io.ReadFull(r, got)
		u, err := r.Finish()
		if err != nil || r.Size != int64(len(payload)) || !bytes.Equal(got, payload[:n]) ||
			u.Digest != digest || u.Verify(signer.Public().(ed25519.PublicKey)) != nil {
			t.Errorf("after reading %d bytes: %v", n, err)
		}
	}
	envelope[len(envelope)-1] ^= 1
	if r, err := open(key); err != nil {
		t.Error(err)
	} else if _, err := r.Finish(); !errors.Is(err, ErrSealed) {
		t.Errorf("a wrong last byte: %v", err)
	}
}

// For any envelope content, and any change to the envelope's end, decrypting in pieces gives the
// same result as decrypting it whole.
func FuzzEnvelopeInPieces(f *testing.F) {
	key, _ := twoEpochKeys(f)
	signature := make([]byte, ed25519.SignatureSize)
	f.Add(append(envelopeHead([]string{"a", "b"}, signature, signature, 2), 7, 7), uint8(0), []byte{})
	f.Add([]byte{1}, uint8(3), []byte{1, 2})
	f.Fuzz(func(t *testing.T, content []byte, cut uint8, more []byte) {
		sealed, err := SealTo(content, []string{key.Recipient()})
		if err != nil {
			t.Fatal(err)
		}
		sealed = append(sealed[:max(0, len(sealed)-int(cut))], more...)
		opensAlike(t, sealed, key, 5)
		want, wantErr := DecryptUpdate(sealed, key)
		var got *SignedUpdate
		r, err := OpenUpdate(bytes.NewReader(sealed), int64(len(sealed)), key)
		if err == nil {
			got, err = r.Finish()
		}
		if (err == nil) != (wantErr == nil) || err == nil && got.Digest != want.Digest {
			t.Errorf("in pieces: %v; whole: %v", err, wantErr)
		}
	})
}
