package schemas

import (
	"strings"
	"testing"
)

func TestSaysCancelled(t *testing.T) {
	for want, statuses := range map[bool]string{
		true: "Cancelled by customer|CANCELED_BY_SELLER|OrderCancelled|void|Voided|Storno|Annulée|" +
			"Pedido anulado|买家已取消|Cancelled, not refunded|Cancelled - payment failed|" +
			"Cancelled at customer's request|Cancelled, pending refund|Returned to sender|" +
			"wc-refunded|failed|payment_failed|Declined by bank|Rejected|wc-failed|Zahlung fehlgeschlagen|支付失败",
		false: "Shipped|not cancelled|NotCancelled|Uncancelled|not yet refunded|partially_refunded|" +
			"PartiallyRefunded|non-refundable|Refund denied|Cancellation requested|teilweise erstattet|" +
			"Teilstorno|nicht storniert|remboursé partiellement|部分退款|未取消|avoided|returning customer|" +
			"Refund failed|Delivery failed|Cancellation rejected|Storno abgelehnt|退款失败|" +
			"Partial refund rejected|Return request declined",
	} {
		for status := range strings.SplitSeq(statuses, "|") {
			if SaysCancelled(status) != want {
				t.Errorf("%s: want %v", status, want)
			}
		}
	}
}

func TestANegatedStatusIsNotKnownToBeASale(t *testing.T) {
	for status, want := range map[string]bool{"Not successful": false, "NOT_APPROVED": false,
		"not sold": false, "payment time out": false, "not shipped": true,
		"not yet confirmed": true, "on time": true} {
		if got := SaysSold(status); got != want {
			t.Errorf("%q: %v, want %v", status, got, want)
		}
	}
}
