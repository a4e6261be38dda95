package schemas

import "testing"

// Tables store these bits.
func TestGuestWordsKeepTheirBits(t *testing.T) {
	for bit, id := range []string{"Guest", "anonymous", "anon", "unknown", "walk-in", "cash",
		"(not set)", "Gast", "Laufkunde", "散客", "游客", "匿名", "非会员"} {
		if got := GuestWordOf(id); got != 1<<bit {
			t.Errorf("%s: got %b, want bit %d", id, got, bit)
		}
	}
	if got := GuestWordOf("CASH CUSTOMER"); got != 1<<21 {
		t.Errorf("with a suffix: got %b", got)
	}
}
