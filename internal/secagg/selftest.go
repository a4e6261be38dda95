package secagg

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
)

// knownAnswers holds the expected SHA-256 of the result of knownInput for each cipher.
var knownAnswers = [...]string{
	AES:      "94e315054bd59aed951f7585dd9c2cfa7fb8a976b66d6c650750beb4a505426d",
	ChaCha20: "733ff5199d679a4bff36df07c4fd37a652416e4475b567de0d0ccffcbc98da68",
}

// SelfTest masks a fixed input with fixed secrets, and compares the result with a known value. One
// wrong mask makes a whole group lose its round, so a node should run this test before it announces
// keys. It takes less than a millisecond.
func SelfTest(c Cipher) error {
	if err := c.check(); err != nil {
		return err
	}
	b, err := knownInput(c)
	if err != nil {
		return fmt.Errorf("masking self-test: %w", err)
	}
	if sum := sha256.Sum256(b); hex.EncodeToString(sum[:]) != knownAnswers[c] {
		return fmt.Errorf("this machine computes wrong masks (test digest %x); check its hardware, and "+
			"reinstall choir", sum)
	}
	return nil
}

// knownInput computes the masked test vector that DESIGN.md specifies.
func knownInput(c Cipher) ([]byte, error) {
	v := &View{digest: digest("self-test"), layout: Layout{c, []Section{
		{Length: 2100, Bits: 31, Signed: true},
		{Length: 70, Bits: 13},
		{Length: 5, Bits: 64, Signed: true},
		{Length: 1100, Bits: 12, Signed: true, Tile: true},
	}}}
	seed := v.digest[:]
	secret, err := sharedSecret(maskKey(seed), [32]byte{9})
	if err != nil {
		return nil, err
	}
	masks := []mask{v.ownMask(seed, 1, false), v.pairMask(secret, 1, 0), v.pairMask(secret, 1, 2)}
	return v.maskInput(nil, 1, masks, func(section, offset int, dst []int64) error {
		for i := range dst {
			if dst[i] = int64(offset + i); section != 1 && dst[i]%2 == 1 {
				dst[i] = -dst[i]
			}
		}
		return nil
	})
}
