// https://github.com/micronaut-projects/micronaut-kafka/issues/315
import { JDBC_TABLE } from "../../support/outputs.ts";
import { describeReportedBug } from "../support/dependencies.ts";

describeReportedBug("micronaut-commits-failed-record", {
  registry: "maven",
  packages: [
    "io.micronaut:micronaut-inject-java:2.5.13",
    "io.micronaut:micronaut-runtime:2.5.13",
    "io.micronaut:micronaut-messaging:2.5.13",
    "io.micronaut.kafka:micronaut-kafka:3.2.0",
    "org.postgresql:postgresql:42.7.8",
    "com.zaxxer:HikariCP:4.0.3",
    "org.slf4j:slf4j-simple:1.7.36",
  ],
  output: JDBC_TABLE,
});
