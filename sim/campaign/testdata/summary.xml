<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="understudy sim run" tests="6" failures="4" errors="2" time="4.000">
  <testsuite name="calm" tests="2" failures="2" errors="0" skipped="0" time="4.000">
    <properties>
      <property name="runs" value="4"></property>
      <property name="verdicts" value="1 pass, 3 violations"></property>
      <property name="fingerprint" value="ce2ab93fd70d3759"></property>
    </properties>
    <testcase name="progress: # of # partitions accepted" classname="calm" time="1.000">
      <failure message="progress at 1s: 2 of 16 partitions accepted" type="violation">progress at 1s: 2 of 16 partitions accepted&#xA;convergence at 2s: consequence 1 of the first&#xA;convergence at 3s: consequence 2 of the first&#xA;&#xA;runs: 2&#xA;shortest: seed 2, 70 events&#xA;replay: understudy sim replay calm --seed 2&#xA;plan: plans/progress-85c6ed6b.yaml&#xA;</failure>
    </testcase>
    <testcase name="progress: another thing &lt;&amp;&gt; � happened" classname="calm" time="1.000">
      <failure message="progress at 1s: another thing &lt;&amp;&gt; � happened" type="violation">progress at 1s: another thing &lt;&amp;&gt; � happened&#xA;goroutine 1&#xA;convergence at 2s: consequence 1 of the first&#xA;convergence at 3s: consequence 2 of the first&#xA;&#xA;runs: 1&#xA;shortest: seed 3, 80 events&#xA;replay: understudy sim replay calm --seed 3&#xA;</failure>
    </testcase>
  </testsuite>
  <testsuite name="./mine.yaml" tests="4" failures="2" errors="2" skipped="0" time="4.000">
    <properties>
      <property name="runs" value="4"></property>
      <property name="verdicts" value="1 vacuous, 1 inconclusive, 1 violation, 1 nondeterminism"></property>
      <property name="fingerprint" value="ce2ab93fd70d3759"></property>
    </properties>
    <testcase name="nondeterminism: they part at event #: # and #" classname="./mine.yaml" time="1.000">
      <failure message="nondeterminism at 1s: they part at event 7: &#34;a&#34; and &#34;b&#34;" type="nondeterminism">nondeterminism at 1s: they part at event 7: &#34;a&#34; and &#34;b&#34;&#xA;&#xA;runs: 1&#xA;shortest: seed 3, 100 events&#xA;replay: understudy sim run ./mine.yaml --seed 3 --seeds 1 --repeat 1&#xA;</failure>
    </testcase>
    <testcase name="progress: # of # partitions accepted" classname="./mine.yaml" time="1.000">
      <failure message="progress at 1s: 1 of 4 partitions accepted" type="violation">progress at 1s: 1 of 4 partitions accepted&#xA;convergence at 2s: consequence 1 of the first&#xA;convergence at 3s: consequence 2 of the first&#xA;&#xA;runs: 1&#xA;shortest: seed 1, 70 events&#xA;replay: understudy sim replay ./mine.yaml --seed 1&#xA;</failure>
    </testcase>
    <testcase name="inconclusive: the linearizability check (Porcupine) timed out" classname="./mine.yaml" time="1.000">
      <error message="inconclusive at 10s: the linearizability check (Porcupine) timed out" type="inconclusive">inconclusive at 10s: the linearizability check (Porcupine) timed out&#xA;&#xA;runs: 1&#xA;shortest: seed 4, 1 event&#xA;replay: understudy sim replay ./mine.yaml --seed 4&#xA;</error>
    </testcase>
    <testcase name="vacuous: missing loss" classname="./mine.yaml" time="1.000">
      <error message="vacuous at 10s: missing loss" type="vacuous">vacuous at 10s: missing loss&#xA;&#xA;runs: 1&#xA;shortest: seed 2, 5 events&#xA;replay: understudy sim replay ./mine.yaml --seed 2&#xA;</error>
    </testcase>
  </testsuite>
</testsuites>
