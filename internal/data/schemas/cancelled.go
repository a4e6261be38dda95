package schemas

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// A cancelled column with OneOf skips the rows with a listed status. Shops have many spellings for
// those, so a draft lists the ones that it sees, and an import refuses one that is not listed,
// unless it is a usual status of a sale.

// cancelStems matches the start of a word that says that an order was cancelled, refused or paid
// back.
const cancelStems = `(?:cancel|refund|\bvoid|\breturn(?:ed|s)?\b|storn|erstatt|retour|annul|\banul|` +
	`rembours|reembols|rimbors|devuelt|devolvid|отмен|` +
	`fail(?:ed|ure)|declined|rejected|denied|chargeback|fehlgeschlagen|abgelehnt|refusé|échoué|` +
	`rechazad|recusad|rifiutat|失败|拒绝|失敗|` +
	`取消|退款|退货|关闭|作废|キャンセル|返品|返金|취소)`

var (
	cancelStem = regexp.MustCompile(cancelStems)
	// stillSold matches the phrases in which a stem does not undo the sale, or not all of it.
	stillSold = regexp.MustCompile(
		`(?:partial )?(?:cancel|cancell?ation|refund|return) (?:request )?` +
			`(?:pending|denied|declined|rejected|failed)|` +
			`(?:\b(?:un|not?|non|never|nicht|keine?|pas|sin|não|sem|part|partly|partial(?:ly)?|teil(?:weise)?|` +
			`partiellement|par[cz]ialmente|pending|awaiting)|未|不|无|部分|申请|一部) ?(?:yet )?` +
			cancelStems + `|` +
			cancelStems + `\pL* (?:partial|in part|partiel|par[cz]ial|requested|request$|` +
			`angefragt|abgelehnt|fehlgeschlagen|refusé|rechazad|recusad)|` +
			`(?:delivery|shipment|shipping) (?:attempt )?fail|failed deliver|` +
			`(?:cancell?|refund)able|退款(?:中|失败|关闭)`)
	// deniesSale matches the phrases that consist of saleWords, but may mean that an order failed.
	deniesSale = regexp.MustCompile(`\btime out|\bnot (?:ok|success|succeed|sold|sale|purchased|` +
		`order|placed|accepted|approved|authori|confirmed|captured|charged|complete|collected)`)
	wordGaps = strings.NewReplacer("_", " ", "-", " ")
)

// saleWords lists the words in the statuses of an order that is open or complete.
const saleWords = `paid unpaid payment authorized authorised captured settled charged billed invoiced
	complete completed done finished closed resolved solved ok success successful succeeded sale sold
	purchased shipped unshipped shipping shipment ship sent dispatched despatched delivered delivery
	fulfilled unfulfilled fulfillment fulfilment packed packing picked picking pickup collected
	collection received served new open active created placed ordered order submitted accepted
	approved confirmed confirmation pending processing processed preparing progress transit hold
	review waiting awaiting scheduled ready backorder backordered preorder late delayed early time
	partial partially partly fully not yet in on for to up out by the and customer buyer wc
	bezahlt versendet versandt verschickt geliefert zugestellt abgeschlossen erledigt offen neu
	bestätigt bearbeitung ausstehend teilweise
	payé payée livré livrée expédié expédiée terminé terminée validé validée en cours attente
	pagado pagada pago entregado entregada enviado enviada entregue completado completada pendiente
	pendente procesando concluído aprovado pagato consegnato spedito completato lavorazione attesa
	已付款 已支付 已发货 已完成 已签收 已收货 交易成功 交易完成 支付成功 完成 待付款 待发货 待收货 处理中
	発送済み 発送済 出荷済み 配達済み 支払済み 入金済み 完了 処理中 発送待ち 入金待ち 新規受付`

// plainStatus returns a status in lower case, with spaces between its words.
func plainStatus(status string) string { return wordGaps.Replace(strings.ToLower(Narrow(status))) }

// SaysCancelled reports whether a status seems to undo a sale, as "Cancelled by seller" and
// "failed" do, and "not cancelled" and "partially refunded" do not.
func SaysCancelled(status string) bool {
	return cancelStem.MatchString(stillSold.ReplaceAllString(plainStatus(status), ";"))
}

// SaysSold reports whether a status is a usual one of a sale, such as "Shipped" or "on hold". For a
// code, both SaysSold and SaysCancelled are false.
func SaysSold(status string) bool {
	plain := plainStatus(status)
	if cancelStem.MatchString(plain) {
		return !SaysCancelled(status)
	}
	if deniesSale.MatchString(plain) {
		return false
	}
	known := strings.Fields(saleWords)
	words := strings.FieldsFunc(plain,
		func(r rune) bool { return unicode.IsSpace(r) || unicode.IsPunct(r) })
	return IsMissingWord(status) ||
		!slices.ContainsFunc(words, func(word string) bool { return !slices.Contains(known, word) })
}

// CheckStatus rejects a status that may undo a sale, unless cancelled column c lists it. With
// `asIs`, it rejects only a status that says so.
func CheckStatus(c *Column, status string, asIs bool) error {
	isResult := Lists([]string{"true", "false"}, status) && !c.listsBooleans()
	if Declares(c, Composed(status)) || isResult || SaysSold(status) {
		return nil
	}
	count := "noneOf to count them"
	if !SaysCancelled(status) {
		if asIs {
			return nil
		}
		count += ", as --as-is does for one import"
	}
	return fmt.Errorf("the status %s may mark a cancelled line; in the schema, add it to the column's "+
		"oneOf to skip such lines, or to its %s", Quoted(status), count)
}
