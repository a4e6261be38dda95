package basket

import "slices"

// terms numbers the distinct search terms of a log, from 1. A term consists of hashed words.
type terms struct {
	numbers map[float64]int32 // by termKey
	words   []int32           // of all terms, one after another
	ends    []int32           // for each term, the end of its words
}

// termKey returns the key of a whole term in a log's index. It is negative, unlike those of words.
func termKey[W int32 | float64](words []W) float64 {
	var h uint64
	for _, word := range words {
		h = mix(h + uint64(word))
	}
	return -float64(h>>12 + 1)
}

// add returns a term's number, and assigns one if the term is new.
func (t *terms) add(words []float64) int32 {
	key := termKey(words)
	if t.numbers == nil {
		t.numbers, t.ends = map[float64]int32{}, []int32{0}
	}
	if t.numbers[key] == 0 {
		for _, word := range words {
			t.words = append(t.words, int32(word))
		}
		t.numbers[key], t.ends = int32(len(t.ends)), append(t.ends, int32(len(t.words)))
	}
	return t.numbers[key]
}

// keys returns the key of a term, followed by its words.
func (t *terms) keys(number int32) []float64 {
	return searchKeys(t.words[t.ends[number-1]:t.ends[number]])
}

func searchKeys[W int32 | float64](words []W) []float64 {
	keys := append(make([]float64, 0, 1+len(words)), termKey(words))
	for _, word := range words {
		keys = append(keys, float64(word))
	}
	return keys
}

// has reports whether a key is that of a term, or one of its words.
func (t *terms) has(number int32, key float64) bool {
	if key < 0 {
		return t.numbers[key] == number
	}
	return slices.Contains(t.words[t.ends[number-1]:t.ends[number]], int32(key))
}
