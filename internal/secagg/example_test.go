package secagg_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"fmt"

	"choir.example/internal/secagg"
)

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// Four nodes each contribute two numbers to a sum. The last node drops out after distributing its
// shares.
func Example() {
	work := sha256.Sum256([]byte("job, round, attempt and model"))
	terms := secagg.Terms{HideAmong: 2, Colluders: 1}
	layout := secagg.Layout{Sections: []secagg.Section{{Length: 2, Bits: 16, Signed: true}}}
	inputs := [][]int64{{1, -10}, {2, -20}, {3, -30}}

	var nodes []*secagg.Node
	var announced []*secagg.Announcement
	for _, name := range []string{"a", "b", "c", "d"} { // sorted, like the members of a group
		public, key, err := ed25519.GenerateKey(rand.Reader)
		check(err)
		n := must(secagg.NewNode(secagg.Config{Key: key, Work: work, Job: terms}, rand.Reader))
		nodes = append(nodes, n)
		announced = append(announced, must(secagg.ReadKeys(work, name, public, n.Keys())))
	}
	roster, _ := secagg.Arrange("job", work, terms, announced, nil)
	group := roster.Groups[0]

	var shares, confirmations, answers secagg.Messages
	for i, n := range nodes {
		shares = append(shares, must(n.Share(group.Message())))
		check(group.CheckShares(i, shares[i]))
	}
	view := must(group.View(shares.Senders(), layout))

	var sum secagg.Sum
	for i, n := range nodes[:3] {
		must(n.Open(must(group.Boxes(i, shares))))
		masked := must(n.Mask(nil, layout, func(_, offset int, dst []int64) error {
			copy(dst, inputs[i][offset:])
			return nil
		}))
		check(sum.Add(must(view.ReadInput(i, masked))))
	}

	var prepared []*secagg.Prepared
	for i, n := range nodes[:3] {
		prepared = append(prepared, must(n.Confirm(sum.Members())))
		confirmations = append(confirmations, prepared[i].Confirmation())
		check(view.CheckConfirmation(i, sum.Members(), confirmations[i]))
	}
	certificate := must(group.Certificate(confirmations))
	for i, p := range prepared {
		answers = append(answers, must(p.Unmask(certificate)))
		check(view.CheckAnswer(i, sum.Members(), answers[i]))
	}

	total, _, err := view.Unmask(context.Background(), &sum, shares, answers)
	check(err)
	numbers := make([]int64, 2)
	total.Read(0, 0, numbers)
	fmt.Println(numbers)
	// Output: [6 -60]
}
