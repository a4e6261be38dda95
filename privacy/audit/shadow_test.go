package audit

import (
	"reflect"
	"testing"
)

// The Shadow digest is encoded after the Strategy digest, or after a placeholder for it. Each
// record still has exactly one encoding.
func TestShadowInAClosedRound(t *testing.T) {
	for _, r := range []*RoundClosed{{Shadow: dig(1)}, {Strategy: dig(2), Shadow: dig(1)}} {
		if got, err := Decode(Encode(r)); err != nil || !reflect.DeepEqual(got, r) {
			t.Errorf("%+v, want %+v: %v", got, r, err)
		}
	}
	for _, b := range [][]byte{
		append(Encode(&RoundClosed{}), make([]byte, 32)...),
		append(Encode(&RoundClosed{}), make([]byte, 64)...),
		append(Encode(&RoundClosed{Strategy: dig(2)}), make([]byte, 32)...),
	} {
		if _, err := Decode(b); err == nil {
			t.Errorf("%x has zeros at its end, and is read", b)
		}
	}
}
