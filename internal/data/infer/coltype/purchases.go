package coltype

import (
	"slices"
	"strings"
	"unicode"
)

// Keywords in the column names of a purchase log.
const (
	quantities = `quantity qty units pcs pieces stück stk menge anzahl quantité cantidad quantidade quantità
		数量 销量 件`
	statuses   = `status state statut estado stato 状态`
	cancelling = `cancelled canceled cancellation cancel void voided refunded storniert storno
		annulé annulée cancelado anulado annullato 取`
	// aboutOrders lists the other words that such names may have. Chinese words that are not in the
	// vocabulary are split into characters.
	aboutOrders = `is on ordered sold purchase purchased sales financial fulfillment fulfilment
		delivery post 购 买 销 售 总 数 消 是 否 已 当 前`
)

// Quantity reports whether a column's name says that it holds the number of units bought.
func Quantity(name string) bool { return describesOrder(split(name), quantities) }

// Demand reports whether a column's name says that it holds sales, in units or in money.
func Demand(name string) bool {
	return describesOrder(split(name), "sales sold demand count absatz ventes ventas vendas")
}

// PointOfSale reports whether a column's name says on which receipt or at which place a sale was made.
func PointOfSale(name string) bool {
	return anyIn(payments+" bill check bon beleg table seat register lane pos tisch kasse mesa 桌",
		split(name))
}

// Price reports whether a column's name says that it holds a price, or a part of one.
func Price(name string) bool {
	return anyIn("price cost fee tax discount total preis prix precio preço prezzo 单价 价格", split(name))
}

// Description reports whether a column's name says that it describes a line of an order.
func Description(name string) bool { return describesOrder(split(name), descriptions) }

// Status reports whether a column's name says that it holds the status of an order or of its line.
func Status(name string) bool {
	const japanese = "ステータス 注文ステータス 受注ステータス 状態 注文状態 注文状況"
	return describesOrder(split(name), statuses) || in(japanese, name)
}

// MayBeRegion reports whether the name of a status column may also mean a part of a country.
func MayBeRegion(name string) bool { return anyIn("state estado stato", split(name)) }

// Cancellation reports whether a column's name says whether or when an order was cancelled.
func Cancellation(name string) bool {
	words := slices.DeleteFunc(split(name), func(w string) bool { return in(times, w) })
	return describesOrder(words, cancelling)
}

// CancellationReason reports whether a column's name says why an order was cancelled.
func CancellationReason(name string) bool {
	words := split(name)
	return slices.Contains(words, "reason") &&
		describesOrder(slices.DeleteFunc(words, func(w string) bool { return w == "reason" }),
			"cancel cancelled canceled cancellation void")
}

// describesOrder reports whether a name has one of the keywords, and mentions nothing but the order
// otherwise. This rules out "stock quantity" and "subscription status".
func describesOrder(words []string, keywords string) bool {
	allowed := strings.Join([]string{keywords, aboutOrders, fillers, events, payments, items}, " ")
	return anyIn(keywords, words) &&
		!slices.ContainsFunc(words, func(w string) bool { return !in(allowed, w) })
}

// orderStatuses lists the usual statuses of cancelled and of other orders, by language.
var orderStatuses = []struct{ cancelled, other string }{
	{"cancelled canceled returned voided refunded failed declined rejected",
		"paid delivered complete completed shipped fulfilled"},
	{"wc-cancelled wc-refunded wc-failed", "wc-completed wc-processing"},
	{"storniert erstattet", "bezahlt versendet geliefert abgeschlossen"},
	{"annulé annulée remboursé remboursée", "payé payée livré livrée expédié expédiée"},
	{"cancelado cancelada reembolsado", "pagado entregado enviado entregue"},
	{"annullato rimborsato", "pagato consegnato spedito"},
	{"已取消 交易关闭 已关闭 已退款 退款成功 已退货", "已付款 已发货 已完成 交易成功"},
	{"キャンセル 返品 返金済み", "発送済み 支払済み 完了"},
}

// CancelledStatuses returns the usual statuses of a cancelled order, in each language in which one
// of the values is a usual status. A later file may have a status that the values lack.
func CancelledStatuses(values []string) (all []string) {
	for _, language := range orderStatuses {
		usual := language.cancelled + " " + language.other
		if slices.ContainsFunc(values, func(v string) bool { return in(usual, strings.ToLower(v)) }) {
			all = append(all, strings.Fields(language.cancelled)...)
		}
	}
	return all
}

// UsualStatus reports whether a status consists of fixed words, so that it reveals nothing about
// its row.
func UsualStatus(value string) bool {
	known := cancelling + ` refund return wc by the to at and in full fully not no auto order item
		payment paid unpaid failed out of stock request customer buyer seller merchant shop store user
		admin staff system vom von durch kunde kunden par le client por el cliente`
	for _, language := range orderStatuses {
		known += " " + language.cancelled
	}
	words := strings.FieldsFunc(strings.ToLower(value),
		func(r rune) bool { return unicode.IsSpace(r) || unicode.IsPunct(r) })
	return !slices.ContainsFunc(words, func(word string) bool { return !in(known, word) })
}

// Means reports whether a value names a way to pay, to deliver or to get in touch.
func Means(value string) bool {
	return anyIn(`card cash cheque check credit debit transfer bank invoice voucher coupon wallet
		paypal pay alipay wechat klarna stripe visa mastercard amex sepa upi pix
		air sea road rail truck ship post courier pickup dhl ups fedex dpd
		email mail phone sms chat web app online
		bar karte rechnung carte espèces tarjeta efectivo 现金 微信 支付宝 银行卡`,
		strings.FieldsFunc(strings.ToLower(value),
			func(r rune) bool { return strings.ContainsRune(" _-", r) }))
}

// SearchTerm reports whether a column's name says that it holds what a visitor searched for.
func SearchTerm(name string) bool {
	const terms = "query search term terms keyword keywords suchbegriff recherche búsqueda"
	return !Of(name).Person && (anyIn(terms, split(name)) || strings.Contains(name, "搜索") ||
		strings.Contains(name, "关键词"))
}
