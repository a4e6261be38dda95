// Package reasonpb converts a reasons.Reason to and from its protobuf form, which consists of two
// fields. The `reason` field holds the text. The `cause` field holds the reason's code and
// arguments.
package reasonpb

import (
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

// Encode converts r to the values of a protobuf message's `reason` and `cause` fields. Both are
// empty if r is nil.
func Encode(r *reasons.Reason) (sentence string, cause *choirv1.Reason) {
	if r == nil {
		return "", nil
	}
	cause = toProto(r)
	cause.Text = "" // The text is returned separately as `sentence`, so do not send it twice.
	return r.Sentence(), cause
}

// Decode builds a Reason from a protobuf message's two fields: the text (`sentence`) and its
// structured form (`cause`). It returns nil if the text is empty.
func Decode(sentence string, cause *choirv1.Reason) *reasons.Reason {
	if cause == nil || sentence == "" {
		return reasons.Decode(sentence)
	}
	r := fromProto(cause)
	r.Text = sentence
	return r
}

// Message is a protobuf message that has the fields `reason` and `cause`.
type Message interface {
	GetReason() string
	GetCause() *choirv1.Reason
}

// Of returns the reason in a message.
func Of(m Message) *reasons.Reason { return Decode(m.GetReason(), m.GetCause()) }

// Trouble returns the problem that a node or a coordinator reports in a protobuf message. It reads
// the text from the field "trouble" and the code from the field "trouble_cause".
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
