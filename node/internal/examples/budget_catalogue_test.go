package examples

import "testing"

func TestCataloguesTakeMemoryFromHistories(t *testing.T) {
	b := Budget{Memory: 512 * mib, Explicit: true} // 300 MiB are for rows
	for catalogues, logs := range map[int64]int64{0: 300, 5: 300, 75: 225, 150: 150} {
		if got := b.HistoryRows(catalogues * mib); int64(got) != logs*mib/2/holdingBytes {
			t.Errorf("%d rows beside %d MiB, want two logs of %d MiB in all", got, catalogues, logs)
		}
	}
	if b.HistoryRows(b.Memory) <= 0 {
		t.Error("an oversized catalogue lifts the limit")
	}
}
