# report.ts defines `titles` and `$points`, with one block per system. A block's lines alternate between no fsync and fsync.
# Their columns are: partitions, p50, p99, and 1 if the latencies are lower bounds.
set terminal svg size 900,660 font "sans-serif,13" background "white"
array colors[4] = ["#0072b2", "#56b4e9", "#d55e00", "#777777"]
stats $points using 2:3 nooutput
set logscale xy
set xrange [0.8:6500]
set yrange [1:2 * STATS_max_y]
set xtics (1, 10, 100, "1,000" 1000, "5,000" 5000)
set tics nomirror
set border 3
set grid linetype 1 linecolor "#e4e4e4"
set multiplot layout 2,2 margins 0.1,0.97,0.16,0.89 spacing 0.1,0.11 title "End-to-end latency at 5,000 records/s on three nodes"
do for [metric = 2:3] {
  do for [flush = 0:1] {
    set title (metric == 2 ? "p50" : "p99") . (flush ? ", flush.messages=1" : ", no fsync") offset 0,-0.6
    set ylabel (flush ? "" : "ms")
    set xlabel (metric == 3 ? "active partitions" : "")
    if (metric == 3 && flush) { set key at screen 0.53,0.04 center center vertical maxrows 1 Left reverse samplen 2 width -3 } else { unset key }
    plot for [i = 1:|titles|] $points index i - 1 every 2::flush using 1:metric \
        with linespoints linewidth 2 pointtype 3 + 2 * i pointsize 0.7 linecolor rgb colors[i] title titles[i], \
      $points every 2::flush using 1:($4 == 1 ? column(metric) : NaN) \
        with points pointtype 6 pointsize 1.6 linecolor "black" title "Lower bound"
  }
}
unset multiplot
