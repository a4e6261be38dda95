package advice

import (
	"bytes"
	"encoding/json"
)

// Offer returns texts as strings, for a message. It appends those that have commands to the
// message's field `offers`, from which the receiver can [Restore] them.
func Offer(offers *[]byte, texts ...Text) (sentences []string) {
	for _, t := range texts {
		sentences = append(sentences, t.String())
		if t.Commands() != nil {
			encoded, _ := json.Marshal(t) // marshalling strings cannot fail
			*offers = append(*offers, encoded...)
		}
	}
	return sentences
}

// Restore reverses [Offer]. A sentence that was not offered becomes prose.
func Restore(offers []byte, sentences ...string) []Text {
	offered := map[string]Text{}
	for d := json.NewDecoder(bytes.NewReader(offers)); ; {
		var t Text
		if d.Decode(&t) != nil {
			break
		}
		offered[t.String()] = t
	}
	texts := Prose(sentences...)
	for i, sentence := range sentences {
		if t, ok := offered[sentence]; ok {
			texts[i] = t
		}
	}
	return texts
}

// Address returns the sentences of a message with the context's flags in their commands.
func (c Context) Address(offers []byte, sentences ...string) (addressed []string) {
	for _, t := range Restore(offers, sentences...) {
		addressed = append(addressed, t.In(c))
	}
	return addressed
}
