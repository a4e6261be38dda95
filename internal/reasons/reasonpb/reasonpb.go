// Package reasonpb converts reasons to and from their protobuf form. A message carries a reason in
// two fields: the sentence in reason, which is all that older versions know, and the code with its
// arguments in cause.
package reasonpb

import (
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

// Encode returns the values of both fields. They are empty if r is nil.
func Encode(r *reasons.Reason) (sentence string, cause *choirv1.Reason) {
	if r == nil {
		return "", nil
	}
	cause = toProto(r)
	cause.Text = "" // the sentence has it
	return r.Sentence(), cause
}

// Decode returns the reason in both fields, or nil if the sentence is empty.
func Decode(sentence string, cause *choirv1.Reason) *reasons.Reason {
	if cause == nil || sentence == "" {
		return reasons.Decode(sentence)
	}
	r := fromProto(cause)
	r.Text = sentence
	return r
}

// Message has the fields reason and cause.
type Message interface {
	GetReason() string
	GetCause() *choirv1.Reason
}

// Of returns the reason in a message.
func Of(m Message) *reasons.Reason { return Decode(m.GetReason(), m.GetCause()) }

// Trouble returns the reason in a message with the fields trouble and trouble_cause.
func Trouble(m interface {
	GetTrouble() string
	GetTroubleCause() *choirv1.Reason
}) *reasons.Reason {
	return Decode(m.GetTrouble(), m.GetTroubleCause())
}

func toProto(r *reasons.Reason) *choirv1.Reason {
	m := &choirv1.Reason{}
	if r != nil {
		m.Code, m.Text = string(r.Code), r.Text
		for _, arg := range r.Args {
			m.Args = append(m.Args, toProto(arg))
		}
	}
	return m
}

func fromProto(m *choirv1.Reason) *reasons.Reason {
	r := &reasons.Reason{Code: reasons.Code(m.GetCode()), Text: m.GetText()}
	for _, arg := range m.GetArgs() {
		r.Args = append(r.Args, fromProto(arg))
	}
	return r
}
