module app

go 1.26.0

require (
	github.com/Shopify/sarama v1.31.1
)
