// https://github.com/spring-projects/spring-kafka/issues/2775
import { JDBC_TABLE } from "../../support/outputs.ts";
import { describeReportedBug } from "../support/dependencies.ts";

describeReportedBug("spring-commits-after-rollback", {
  registry: "maven",
  packages: [
    "org.springframework.kafka:spring-kafka:3.0.8",
    "org.springframework:spring-jdbc:6.0.10",
    "org.postgresql:postgresql:42.7.8",
    "com.zaxxer:HikariCP:4.0.3",
    "org.slf4j:slf4j-simple:1.7.36",
  ],
  output: JDBC_TABLE,
});
