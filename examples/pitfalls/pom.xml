<!-- `mvn -q` copies the Java client into lib/. The applications run from source, without a build. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId>
  <artifactId>pitfalls</artifactId>
  <version>1</version>
  <properties>
    <outputDirectory>lib</outputDirectory>
  </properties>
  <dependencies>
    <!-- First, so that Maven chooses its slf4j-api over the older one of Kafka. -->
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-nop</artifactId>
      <version>2.0.20</version>
    </dependency>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka-clients</artifactId>
      <version>4.4.0</version>
    </dependency>
  </dependencies>
  <build>
    <defaultGoal>dependency:copy-dependencies</defaultGoal>
  </build>
</project>
