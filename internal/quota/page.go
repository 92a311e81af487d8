package quota

// FirstPage is the number of messages to request while their size is unknown.
const FirstPage = 16

// NextPage returns how many messages to request so that a page has about target bytes, given that
// the last page had count messages in size bytes. The result is between 1 and most.
func NextPage(count, size, target, most int) int {
	average := max(size/max(count, 1), 1)
	return min(max(target/average, 1), most)
}
