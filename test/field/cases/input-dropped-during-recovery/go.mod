module app

go 1.26.0

require (
	github.com/Shopify/sarama v1.24.1
	github.com/bsm/sarama-cluster v2.1.15+incompatible
	github.com/lovoo/goka v0.1.3
	github.com/wvanbergen/kazoo-go v0.0.0
)

replace github.com/wvanbergen/kazoo-go => ./no-zookeeper
